package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"sort"
	"strconv"
	"strings"
)

// A source is a parsed Go file with a list of edits. The edits add no line breaks before the end of
// the file, so that stacks and messages have the student's own line numbers.
type source struct {
	*ast.File
	path   string
	text   string
	base   token.Pos // the position of the first byte
	edits  []edit
	suffix string
}

type edit struct {
	from, to token.Pos
	text     string
}

func parseSource(path string) (*source, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	files := token.NewFileSet()
	base := token.Pos(files.Base())
	file, err := parser.ParseFile(files, path, text, parser.SkipObjectResolution)
	return &source{File: file, path: path, text: string(text), base: base}, err
}

// parseFolder parses the files of a package, including its tests.
func parseFolder(folder string) ([]*source, error) {
	entries, err := os.ReadDir(folder)
	if err != nil {
		return nil, err
	}
	var sources []*source
	for _, entry := range entries {
		if name := entry.Name(); strings.HasSuffix(name, ".go") && name[0] != '.' && name[0] != '_' {
			parsed, err := parseSource(filepath.Join(folder, name))
			if err != nil {
				return nil, err
			}
			sources = append(sources, parsed)
		}
	}
	return sources, nil
}

func (s *source) name() string { return filepath.Base(s.path) }

func (s *source) textOf(node ast.Node) string { return s.text[node.Pos()-s.base : node.End()-s.base] }

func (s *source) insert(at token.Pos, text string) { s.edits = append(s.edits, edit{at, at, text}) }

func (s *source) replace(node ast.Node, text string) {
	s.edits = append(s.edits, edit{node.Pos(), node.End(), text})
}

// prepend makes a statement the first of a block.
func (s *source) prepend(block *ast.BlockStmt, statement string) {
	s.insert(block.Lbrace+1, statement+";")
}

func (s *source) addImport(name, path string) {
	s.insert(s.Name.End(), "; import "+name+" "+strconv.Quote(path))
}

func (s *source) isEdited() bool { return len(s.edits) > 0 || s.suffix != "" }

func (s *source) edited() string {
	sort.SliceStable(s.edits, func(i, j int) bool { return s.edits[i].from < s.edits[j].from })
	var result strings.Builder
	done := 0
	for _, change := range s.edits {
		result.WriteString(s.text[done:change.from-s.base] + change.text)
		done = int(change.to - s.base)
	}
	return result.String() + s.text[done:] + "\n" + s.suffix
}

// function returns the function with a name such as "Make" or "Raft.Start", or nil.
func (s *source) function(name string) *ast.FuncDecl {
	for _, function := range s.functions() {
		if strings.TrimPrefix(receiverType(function)+"."+function.Name.Name, ".") == name {
			return function
		}
	}
	return nil
}

func (s *source) functions() (functions []*ast.FuncDecl) {
	for _, declaration := range s.Decls {
		if function, ok := declaration.(*ast.FuncDecl); ok && function.Body != nil {
			functions = append(functions, function)
		}
	}
	return functions
}

// findFunction returns a function of a package and its file, or nil.
func findFunction(sources []*source, name string) (*source, *ast.FuncDecl) {
	for _, file := range sources {
		if function := file.function(name); function != nil {
			return file, function
		}
	}
	return nil, nil
}

// receiverType returns T for a method of *T, and otherwise "".
func receiverType(function *ast.FuncDecl) string {
	if function.Recv != nil {
		if pointer, ok := function.Recv.List[0].Type.(*ast.StarExpr); ok {
			return identName(pointer.X)
		}
	}
	return ""
}

// firstName returns the name of a receiver or of the first parameter, or "" if it has none.
func firstName(fields *ast.FieldList) string {
	if fields.NumFields() == 0 || len(fields.List[0].Names) == 0 || fields.List[0].Names[0].Name == "_" {
		return ""
	}
	return fields.List[0].Names[0].Name
}

func parameterNames(function *ast.FuncDecl) (names []string) {
	for _, field := range function.Type.Params.List {
		for _, name := range field.Names {
			names = append(names, name.Name)
		}
	}
	return names
}

func identName(expression ast.Expr) string {
	if ident, ok := expression.(*ast.Ident); ok {
		return ident.Name
	}
	return ""
}

func importPath(spec *ast.ImportSpec) string {
	path, _ := strconv.Unquote(spec.Path.Value) // The parser has checked it.
	return path
}

// each calls visit for all nodes of one type below a node.
func each[T ast.Node](root ast.Node, visit func(T)) {
	ast.Inspect(root, func(node ast.Node) bool {
		if typed, ok := node.(T); ok {
			visit(typed)
		}
		return true
	})
}
