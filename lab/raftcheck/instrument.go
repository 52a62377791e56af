package main

import (
	"fmt"
	"go/ast"
	"go/token"
	"io/fs"
	"strings"

	probe "quorate/lab/raftcheck/probe"
)

// The name and the folder of the probe in the workspace.
const probePackage = "raftcheck"

// instrument adds the probe to the workspace, and inserts its calls.
func (w *workspace) instrument() error {
	if err := w.copyProbe(); err != nil {
		return err
	}
	if err := instrumentNetwork(w.packages[w.sibling("labrpc")]); err != nil {
		return err
	}
	for _, folder := range w.ownFolders() {
		for _, file := range w.packages[folder] {
			w.instrumentFile(file)
		}
	}
	if err := w.instrumentTester(); err != nil {
		return err
	}
	for _, sources := range w.packages {
		for _, file := range sources {
			if strings.Contains(file.edited(), probePackage+".") && file.isEdited() {
				file.addImport(probePackage, w.importPath(probePackage))
			}
		}
	}
	if w.hasDaemons {
		if err := w.mergeDaemons(); err != nil {
			return err
		}
	}
	return w.saveEdits()
}

func (w *workspace) instrumentFile(file *source) {
	isStudents := !w.owns(file.name())
	if isStudents || strings.HasSuffix(file.name(), "_test.go") {
		replaceMutexes(file) // The student's own tests may build his structs.
	}
	if isStudents {
		instrumentSolution(file)
	} else {
		replaceFatal(file)
	}
	for _, function := range file.functions() {
		// Some students add methods to the course's files, such as persister.go.
		if isStudents || receiverType(function) == "Raft" {
			instrumentFunction(file, function)
		}
	}
	if make := file.function("Make"); make != nil && make.Type.Params.NumFields() == 4 {
		file.prepend(make.Body, "raftcheck.Starting()")
	}
}

// instrumentTester lets the probe see what the servers persist. In the Raft lab, it also sees how they
// start, and what they apply.
func (w *workspace) instrumentTester() error {
	for _, sources := range w.packages {
		for _, name := range []string{"Save", "SaveRaftState", "SaveStateAndSnapshot"} {
			if file, save := findFunction(sources, "Persister."+name); save != nil && takesOnlyBytes(file, save) {
				file.prepend(save.Body, "raftcheck.Persisting("+strings.Join(parameterNames(save), ", ")+")")
			}
		}
	}
	if w.isService {
		instrumentModel(append(w.packages[w.sibling("models")], w.packages[w.sibling("models1")]...))
		return nil
	}
	starts, appliers := 0, 0
	for _, file := range w.packages[w.folder] {
		if w.owns(file.name()) {
			starts += instrumentMake(file)
			appliers += instrumentAppliers(file)
		}
	}
	if starts == 0 || appliers == 0 {
		return unknownFramework("the tester does not call Make or read applyCh as the course's does")
	}
	return nil
}

// instrumentModel lets the linearizability check take virtual time.
func instrumentModel(sources []*source) {
	for _, file := range sources {
		each(file.File, func(field *ast.KeyValueExpr) {
			if step, ok := field.Value.(*ast.FuncLit); ok && identName(field.Key) == "Step" {
				file.prepend(step.Body, "raftcheck.Checking()")
			}
		})
	}
}

func takesOnlyBytes(file *source, function *ast.FuncDecl) bool {
	for _, field := range function.Type.Params.List {
		if file.textOf(field.Type) != "[]byte" {
			return false
		}
	}
	return true
}

func (w *workspace) copyProbe() error {
	return fs.WalkDir(probe.Sources, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || strings.HasSuffix(name, "_test.go") {
			return err
		}
		text, err := probe.Sources.ReadFile(name)
		if err != nil {
			return err
		}
		return writeFile(w.path(probePackage, name), string(text))
	})
}

// instrumentNetwork lets the probe see the RPCs, crashes and disconnections in the package labrpc.
func instrumentNetwork(labrpc []*source) error {
	for _, hook := range []struct{ function, call string }{
		{"Network.AddServer", "Added(%s)"},
		{"Network.DeleteServer", "Crashed(%s)"},
		{"Network.Enable", "Enabled(%s)"},
		{"Network.Reliable", `NetworkChanged("reliable", %s)`},
		{"Network.LongReordering", `NetworkChanged("reordering", %s)`},
	} {
		file, function := findFunction(labrpc, hook.function)
		if function == nil {
			return unknownFramework("the package labrpc has no " + hook.function)
		}
		file.prepend(function.Body, "raftcheck."+fmt.Sprintf(hook.call, strings.Join(parameterNames(function), ", ")))
	}

	if file, add := findFunction(labrpc, "Server.AddService"); add != nil {
		file.prepend(add.Body, fmt.Sprintf("raftcheck.Serving(%s, %s.rcvr)", firstName(add.Recv), firstName(add.Type.Params)))
	}

	file, call := findFunction(labrpc, "ClientEnd.Call")
	if call == nil {
		return unknownFramework("the package labrpc has no ClientEnd.Call")
	}
	file.replace(call.Name, "untracedCall")
	file.suffix += fmt.Sprintf(`func (e *ClientEnd) Call(method string, args, reply interface{}) bool {
		raftcheck.CheckCall(e.endname, method, args, %t)
		return raftcheck.Call(e.endname, e.untracedCall, method, args, reply)
	}`, strings.Contains(file.text, "reflect.New(req.argsType)"))
	panicInsteadOfExit(file)

	isFound := false
	if file, dispatch := findFunction(labrpc, "Service.dispatch"); dispatch != nil {
		each(dispatch, func(statement *ast.ExprStmt) {
			if strings.HasPrefix(file.textOf(statement), "function.Call(") {
				file.insert(statement.Pos(), "handled := raftcheck.Handle(req.endname, svc.rcvr, method, args.Elem(), replyv, len(req.args)); ")
				file.insert(statement.End(), "; handled()")
				isFound = true
			}
		})
	}
	if !isFound {
		return unknownFramework("the package labrpc does not call handlers as the course's does")
	}
	return nil
}

// instrumentMake surrounds each `rf = Make(peers, me, persister, applyCh)`, and returns their number.
func instrumentMake(tester *source) (count int) {
	each(tester.File, func(assignment *ast.AssignStmt) {
		call, ok := assignment.Rhs[0].(*ast.CallExpr)
		if !ok || identName(call.Fun) != "Make" || len(call.Args) != 4 || identName(call.Args[3]) == "" {
			return
		}
		raft, peers := tester.textOf(assignment.Lhs[0]), tester.textOf(call.Args[0])
		me, applyCh := tester.textOf(call.Args[1]), tester.textOf(call.Args[3])
		tester.insert(assignment.Pos(), fmt.Sprintf("raftcheck.BeforeMake(%s, %s); ", me, applyCh))
		tester.insert(assignment.End(), fmt.Sprintf("; raftcheck.AfterMake(%s, %s, %s)", raft, peers, applyCh))
		count++
	})
	return count
}

// instrumentAppliers edits each `for m := range applyCh`, and returns their number.
func instrumentAppliers(tester *source) (count int) {
	each(tester.File, func(loop *ast.RangeStmt) {
		if identName(loop.X) == "applyCh" && loop.Key != nil {
			tester.prepend(loop.Body, fmt.Sprintf("raftcheck.Applied(applyCh, %s)", tester.textOf(loop.Key)))
			count++
		}
	})
	return count
}

// replaceMutexes replaces all of them, because the solution may assign one to another.
func replaceMutexes(file *source) {
	each(file.File, func(selector *ast.SelectorExpr) {
		// The second package is github.com/sasha-s/go-deadlock, which many students use.
		from := identName(selector.X)
		if (from == "sync" || from == "deadlock") && (selector.Sel.Name == "Mutex" || selector.Sel.Name == "RWMutex") {
			file.replace(selector.X, probePackage)
			file.suffix += "var _ " + from + ".Mutex // keeps the import in use\n"
		}
	})
}

// panicInsteadOfExit turns log.Fatal into log.Panic, whose stack shows the student's line.
func panicInsteadOfExit(file *source) {
	eachFatal(file, func(selector *ast.SelectorExpr) {
		file.replace(selector.Sel, strings.Replace(selector.Sel.Name, "Fatal", "Panic", 1))
	})
}

// replaceFatal lets the probe print the tester's failures, wherever the solution sends its log.
func replaceFatal(tester *source) {
	eachFatal(tester, func(selector *ast.SelectorExpr) {
		tester.replace(selector, probePackage+"."+strings.TrimSuffix(selector.Sel.Name, "ln"))
		tester.suffix += "var _ log.Logger // keeps the import in use\n"
	})
}

// eachFatal visits each log.Fatal, log.Fatalf and log.Fatalln of Go's library.
func eachFatal(file *source, visit func(*ast.SelectorExpr)) {
	for _, spec := range file.Imports {
		if importPath(spec) != "log" || spec.Name != nil {
			continue
		}
		each(file.File, func(selector *ast.SelectorExpr) {
			if identName(selector.X) == "log" && strings.HasPrefix(selector.Sel.Name, "Fatal") {
				visit(selector)
			}
		})
	}
}

func instrumentSolution(file *source) {
	panicInsteadOfExit(file)
	if file.function("Raft.TraceState") != nil {
		file.suffix += "type TraceState = raftcheck.TraceState\n"
	}
	usesTraceName := false
	each(file.File, func(call *ast.CallExpr) { usesTraceName = usesTraceName || identName(call.Fun) == "TraceName" })
	if usesTraceName {
		file.suffix += "var TraceName = raftcheck.TraceName\n"
	}
}

func instrumentFunction(file *source, function *ast.FuncDecl) {
	raft := "nil"
	if receiverType(function) == "Raft" && firstName(function.Recv) != "" {
		raft = firstName(function.Recv)
		instrumentMethod(file, function, raft)
	}
	instrumentSends(file, function)
	each(function, func(loop *ast.ForStmt) {
		if loop.Init == nil && loop.Post == nil && !strings.Contains(file.text[loop.Pos()-file.base:loop.Body.Pos()-file.base], ";") {
			file.insert(loop.For+token.Pos(len("for")), " raftcheckLoop := (raftcheck.Loop{}); ")
			file.insert(loop.Body.Lbrace, "; ")
			file.prepend(loop.Body, "raftcheckLoop.Next("+raft+")")
		}
	})
}

func instrumentMethod(file *source, method *ast.FuncDecl, raft string) {
	notePanic := "defer raftcheck.NotePanic(" + raft + ")"
	file.prepend(method.Body, notePanic)
	each(method, func(statement *ast.GoStmt) {
		if closure, ok := statement.Call.Fun.(*ast.FuncLit); ok {
			file.prepend(closure.Body, notePanic)
		}
	})
	if index := firstName(method.Type.Params); method.Name.Name == "Snapshot" && index != "" {
		file.prepend(method.Body, fmt.Sprintf("raftcheck.Snapshotting(%s, int(%s))", raft, index))
	}
}

// instrumentSends tells the probe the place of each send, in case its channel is applyCh.
func instrumentSends(file *source, function *ast.FuncDecl) {
	announce := func(statement ast.Stmt, at token.Pos) {
		send, ok := statement.(*ast.SendStmt)
		if !ok || !isRepeatable(file, send.Chan) {
			return
		}
		message := "nil"
		if _, isLiteral := send.Value.(*ast.BasicLit); !isLiteral && isRepeatable(file, send.Value) {
			message = file.textOf(send.Value)
		}
		file.insert(at, fmt.Sprintf("raftcheck.Sending(%s, %s); ", file.textOf(send.Chan), message))
	}
	visit := func(statements []ast.Stmt) {
		for _, statement := range statements {
			announce(statement, statement.Pos())
			if choice, ok := statement.(*ast.SelectStmt); ok {
				for _, clause := range choice.Body.List {
					announce(clause.(*ast.CommClause).Comm, choice.Pos())
				}
			}
		}
	}
	each(function, func(block *ast.BlockStmt) { visit(block.List) })
	each(function, func(clause *ast.CaseClause) { visit(clause.Body) })
	each(function, func(clause *ast.CommClause) { visit(clause.Body) })
}

// isRepeatable reports whether an expression fits in a line, and has no effects.
func isRepeatable(file *source, expression ast.Expr) bool {
	repeatable := !strings.Contains(file.textOf(expression), "\n")
	each(expression, func(*ast.CallExpr) { repeatable = false })
	each(expression, func(unary *ast.UnaryExpr) { repeatable = repeatable && unary.Op != token.ARROW })
	return repeatable
}
