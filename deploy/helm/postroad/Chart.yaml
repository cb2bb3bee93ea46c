apiVersion: v2
name: postroad
description: A mail relay that loses no mail when pods come and go
type: application
# `make release` sets both versions to that of the programs.
version: 0.10.0
appVersion: 0.10.0
kubeVersion: ">=1.30.0-0"
keywords: [smtp, mail, relay]
