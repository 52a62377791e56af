// Package web gives the built timeline to lab/raftcheck. Go can embed only files below a package.
package web

import _ "embed"

// Timeline is the page without a run.
//
//go:embed dist/timeline.html
var Timeline string
