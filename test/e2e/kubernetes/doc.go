// Package kubernetes tests the Helm chart in the real cluster that KUBECONFIG names. Its tests have the
// build tag "cluster", and `make test-kubernetes` runs them. docs/contributing/testing.md#kubernetes says what they need.
package kubernetes
