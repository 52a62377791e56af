// Package models stands for the model with which the course checks linearizability.
package models

var KvModel = struct{ Step func() }{Step: func() {}}
