package main

import "github.com/postroad/postroad/cmd/render"

// visible keeps untrusted text from acting on a terminal.
type visible = render.Visible
