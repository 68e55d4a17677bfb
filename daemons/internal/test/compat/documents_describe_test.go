package compat_test

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/constant"
	"go/types"
	"reflect"
	"slices"
	"strings"
)

// describeDocuments returns the keys of every type that has a JSON tag, is passed to encoding/json, or is part of such a type.
// It adds the keys of map literals, and the stored constants.
func describeDocuments(packages []checkedPackage) declarations {
	w := documentWalk{found: declarations{}, forms: map[string]string{}, visiting: map[ownedStruct]bool{}}

	for _, p := range packages {
		for _, file := range p.files {
			w.addFile(p, file)
		}
	}

	for _, p := range packages {
		w.addConstants(p)
	}

	for name, entries := range w.found {
		slices.Sort(entries)
		w.found[name] = slices.Compact(entries)
	}

	return w.found
}

// documentWalk collects the keys and constants. In its methods, owner is the declaration under which a key is listed.
type documentWalk struct {
	found    declarations
	forms    map[string]string    // the form in JSON of each encoded type, by its name
	visiting map[ownedStruct]bool // ends the recursion of a struct that embeds itself
}

// ownedStruct is a struct whose keys are listed under owner. An embedded struct has several owners.
type ownedStruct struct {
	owner  string
	fields *types.Struct
}

// addFile finds the documents in a file. The keys of an unnamed or local type belong to the declaration that contains it.
func (w documentWalk) addFile(p checkedPackage, file *ast.File) {
	ast.Inspect(file, func(node ast.Node) bool {
		var name string
		switch declaration := node.(type) {
		case *ast.TypeSpec:
			name = declaration.Name.Name
		case *ast.FuncDecl:
			name = declaration.Name.Name
		case *ast.ValueSpec:
			name = declaration.Names[0].Name
		default:
			return true
		}

		w.addDeclaration(p, qualify(p.Package, name), node)
		return false
	})
}

func (w documentWalk) addDeclaration(p checkedPackage, owner string, declaration ast.Node) {
	ast.Inspect(declaration, func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.StructType:
			if slices.ContainsFunc(node.Fields.List, hasJSONTag) {
				w.addValue(owner, "", p.info.TypeOf(node))
				return false
			}
		case *ast.CompositeLit:
			w.addMapLiteral(p, owner, node)
		case *ast.CallExpr:
			if value := findEncodedArgument(p.info, node); value != nil {
				w.addValue(owner, "", p.info.TypeOf(value))
			}
		}

		return true
	})
}

// addMapLiteral adds the constant keys of a map[string]any, such as the arguments of an exception.
func (w documentWalk) addMapLiteral(p checkedPackage, owner string, literal *ast.CompositeLit) {
	if p.info.TypeOf(literal).String() != "map[string]any" {
		return
	}

	for _, element := range literal.Elts {
		key := p.info.Types[element.(*ast.KeyValueExpr).Key].Value
		if key == nil {
			continue
		}

		// A repeated key is numbered, so that its loss is noticed even if another literal still has it.
		entry := constant.StringVal(key) + " (any)"
		for n := 2; slices.Contains(w.found[owner], entry); n++ {
			entry = fmt.Sprintf("%s (any, use %d)", constant.StringVal(key), n)
		}

		w.found[owner] = append(w.found[owner], entry)
	}
}

func hasJSONTag(field *ast.Field) bool {
	return field.Tag != nil && strings.Contains(field.Tag.Value, `json:"`)
}

// findEncodedArgument returns the value that a call of encoding/json encodes or decodes, or nil for any other call.
func findEncodedArgument(info *types.Info, call *ast.CallExpr) ast.Expr {
	selector, ok := call.Fun.(*ast.SelectorExpr)
	if !ok {
		return nil
	}

	function, ok := info.Uses[selector.Sel].(*types.Func)
	if !ok {
		return nil
	}

	switch function.FullName() {
	case "encoding/json.Marshal", "encoding/json.MarshalIndent", "(*encoding/json.Encoder).Encode", "(*encoding/json.Decoder).Decode":
		return call.Args[0]
	case "encoding/json.Unmarshal":
		return call.Args[1]
	}

	return nil
}

// addValue adds the keys within a value, and returns its form in JSON. prefix is the path to the value within owner.
func (w documentWalk) addValue(owner, prefix string, value types.Type) (form string) {
	switch value := types.Unalias(value).(type) {
	case *types.Named:
		return w.addNamed(owner, prefix, value)
	case *types.Struct:
		w.addFields(owner, prefix, value)
		return "object"
	case *types.Pointer:
		return w.addValue(owner, prefix, value.Elem())
	case *types.Slice:
		return "list of " + w.addValue(owner, prefix, value.Elem())
	case *types.Array:
		return "array of " + w.addValue(owner, prefix, value.Elem())
	case *types.Map:
		return "map of " + w.addValue(owner, prefix, value.Key()) + " to " + w.addValue(owner, prefix, value.Elem())
	case *types.Basic:
		return types.Typ[value.Kind()].Name() // one name for byte and uint8
	}

	return "any"
}

// addNamed is addValue for a named type. A package-level type is the owner of its keys, so that they are listed only once.
func (w documentWalk) addNamed(owner, prefix string, value *types.Named) (form string) {
	declared := value.Obj()
	if declared.Pkg() == nil { // a predeclared type, such as error
		return "any"
	}

	name := qualify(declared.Pkg(), declared.Name())
	if declared.Pkg().Path() == "time" {
		return name
	}

	for argument := range value.TypeArgs().Types() {
		w.addValue(owner, prefix, argument)
	}

	if hasOwnEncoding(value) { // the source of its methods shows its keys
		return "custom"
	}

	isLocal := declared.Parent() != declared.Pkg().Scope()
	if isLocal {
		name = owner + "." + declared.Name()
	} else {
		owner, prefix = name, ""
	}

	if w.forms[name] == "" {
		w.forms[name] = "object" // ends the recursion of a type that contains itself
		w.forms[name] = w.addValue(owner, prefix, value.Origin().Underlying())
	}

	return w.forms[name]
}

func hasOwnEncoding(value *types.Named) bool {
	methods := types.NewMethodSet(types.NewPointer(value))
	return methods.Lookup(nil, "MarshalJSON") != nil || methods.Lookup(nil, "MarshalText") != nil
}

// addFields adds an entry such as "disputed,omitempty (bool)" for each key. The options are part of it, because some
// documents are hashed.
func (w documentWalk) addFields(owner, prefix string, fields *types.Struct) {
	visit := ownedStruct{owner: owner, fields: fields}
	if w.visiting[visit] {
		return
	}

	w.visiting[visit] = true
	defer delete(w.visiting, visit)

	for i := range fields.NumFields() {
		field := fields.Field(i)
		tag := reflect.StructTag(fields.Tag(i)).Get("json")
		key, _, _ := strings.Cut(tag, ",")
		options := strings.TrimPrefix(tag, key)

		embedded := findEmbeddedStruct(field)
		if embedded != nil && key == "" {
			w.addFields(owner, prefix, embedded)
			continue
		}

		isVisible := field.Exported() || embedded != nil
		if !isVisible || tag == "-" {
			continue
		}

		path := prefix + cmp.Or(key, field.Name())
		form := w.addValue(owner, path+".", field.Type())
		w.found[owner] = append(w.found[owner], path+options+" ("+form+")")
	}
}

// findEmbeddedStruct returns nil unless a field embeds a struct or a pointer to one.
func findEmbeddedStruct(field *types.Var) *types.Struct {
	if !field.Embedded() {
		return nil
	}

	value := field.Type()
	if pointer, ok := value.(*types.Pointer); ok {
		value = pointer.Elem()
	}

	embedded, _ := value.Underlying().(*types.Struct)
	return embedded
}

// qualify returns a name such as nvme/pool.Record.
func qualify(p *types.Package, name string) string {
	return strings.TrimPrefix(p.Path(), module+"/") + "." + name
}
