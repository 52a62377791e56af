package main

import (
	_ "embed"
	"fmt"
	"go/ast"
	"os"
	"strings"
)

// In 2026, each server is a process that talks to the tester through sockets. One virtual clock needs
// one process, so these files replace the sockets with calls, and the processes with goroutines. The
// probe stops the goroutines of a killed server.
var (
	//go:embed daemons/sockrpc.go.txt
	socketsInMemory string
	//go:embed daemons/tester.go.txt
	daemonsInProcess string
)

// A daemon is a program in the folder main, which passes a function of a package to the tester.
type daemon struct{ program, folder, function string }

// daemons returns those that the tests can start.
func (w *workspace) daemons() (found []daemon) {
	for _, each := range []daemon{{"raft1d", "raft1", "NewRfsrv"}, {"kvsrv1d", "kvsrv1", "StartKVServer"},
		{"rsm1d", "kvraft1/rsm", "NewRSMSrv"}, {"kvraft1d", "kvraft1", "NewServer"}, {"shardgrp1d", "shardkv1/shardgrp", "NewServer"}} {
		if each.folder = w.sibling(each.folder); each.program == "raft1d" && !w.isService {
			each.folder = w.folder
		}
		if file, _ := findFunction(w.packages[each.folder], each.function); w.hasDaemons && file != nil {
			found = append(found, each)
		}
	}
	return found
}

func (w *workspace) mergeDaemons() error {
	tester, sockets := w.sibling("tester1"), w.sibling("tester1/sockrpc")
	file, start := findFunction(w.packages[tester], "runDaemon")
	killFile, kill := findFunction(w.packages[tester], "DaemonClnt.kill")
	isConnected := false
	if file, startServer := findFunction(w.packages[tester], "ServerGrp.StartServer"); startServer != nil {
		started := ""
		each(startServer, func(assignment *ast.AssignStmt) {
			if call, ok := assignment.Rhs[0].(*ast.CallExpr); ok && identName(call.Fun) == "runDaemon" {
				started = file.textOf(assignment.Lhs[0])
			}
		})
		each(startServer, func(call *ast.CallExpr) {
			if method, ok := call.Fun.(*ast.SelectorExpr); ok && method.Sel.Name == "AddServer" && started != "" {
				file.replace(call.Args[len(call.Args)-1], "servicesOf("+started+")")
				isConnected = true
			}
		})
	}
	if !isConnected || start == nil || kill == nil || len(w.daemons()) == 0 || w.packages[sockets] == nil {
		return unknownFramework("the package tester1 does not start servers as that of 2026 does")
	}
	file.prepend(start.Body, "return startInProcess("+strings.Join(parameterNames(start), ", ")+")")
	killFile.prepend(kill.Body, "return")
	for _, daemon := range w.daemons() {
		file, _ := findFunction(w.packages[daemon.folder], daemon.function)
		file.suffix += fmt.Sprintf("func init() { tester.ProgramsInProcess[%q] = %s }\n", daemon.program, daemon.function)
	}

	delete(w.packages, sockets)
	if err := os.RemoveAll(w.path(sockets)); err != nil {
		return err
	}
	if err := writeFile(w.path(sockets, "sockrpc.go"), socketsInMemory); err != nil {
		return err
	}
	return writeFile(w.path(tester, "raftcheck.go"), strings.ReplaceAll(daemonsInProcess, "COURSE", w.importPath(w.sibling("."))))
}
