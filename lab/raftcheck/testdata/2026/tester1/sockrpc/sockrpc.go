// Package sockrpc is empty, because raftcheck replaces it.
package sockrpc
