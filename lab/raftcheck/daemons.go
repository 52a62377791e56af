package main

import (
	_ "embed"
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

func (w *workspace) mergeDaemons() error {
	tester, sockets := w.sibling("tester1"), w.sibling("tester1/sockrpc")
	file, start := findFunction(w.packages[tester], "runDaemon")
	killFile, kill := findFunction(w.packages[tester], "DaemonClnt.kill")
	serverFile, _ := findFunction(w.packages[w.folder], "NewRfsrv")
	isConnected := false
	if file, startServer := findFunction(w.packages[tester], "ServerGrp.StartServer"); startServer != nil {
		each(startServer, func(call *ast.CallExpr) {
			if method, ok := call.Fun.(*ast.SelectorExpr); ok && method.Sel.Name == "AddServer" {
				file.replace(call.Args[len(call.Args)-1], "servicesInProcess")
				isConnected = true
			}
		})
	}
	if !isConnected || start == nil || kill == nil || serverFile == nil || w.packages[sockets] == nil {
		return unknownFramework("the package tester1 does not start servers as that of 2026 does")
	}
	file.prepend(start.Body, "return startInProcess("+strings.Join(parameterNames(start), ", ")+")")
	killFile.prepend(kill.Body, "return")
	serverFile.suffix += "func init() { tester.NewServerInProcess = NewRfsrv }\n"

	delete(w.packages, sockets)
	if err := os.RemoveAll(w.path(sockets)); err != nil {
		return err
	}
	if err := writeFile(w.path(sockets, "sockrpc.go"), socketsInMemory); err != nil {
		return err
	}
	return writeFile(w.path(tester, "raftcheck.go"), strings.ReplaceAll(daemonsInProcess, "COURSE", w.importPath(w.sibling("."))))
}
