package main

import (
	"encoding/json"
	"reflect"
	"slices"
)

// seeds holds JSON for the types whose content cannot be set through exported fields. A release that has no decoder for
// such a type keeps the zero value.
var seeds = map[string]string{
	"arq.HandleInfo":  `"{\"domain\": \"0000\", \"bus\": \"3b\", \"device\": \"00\", \"function\": \"1\"}"`,
	"client.Time":     `"2026-01-02T03:04:05Z"`,
	"json.RawMessage": `{"key":7}`,
	"jsontext.Value":  `{"key":7}`, // json.RawMessage since Go 1.27
	"ovo.Dict":        `{"b": 7, "a": [0.5, null]}`,
	"ovo.Set":         `["text"]`,
	"ovo.Values":      `{"OneOf": ["a", "b"]}`,
	"pci.Class":       `"030200"`,
	"pci.ExcludeList": `["0000:3b:00.1"]`,
	"pci.Topology":    `[{"functions": ["0000:3b:00.1"], "parent": "0000:3b:00.0", "group": ["0000:3b:00.1", "0000:3b:00.2"]}]`,
	"time.Time":       `"2026-01-02T03:04:05Z"`,
}

// filler sets every exported field of a value, and gives each slice and map one element.
type filler struct {
	content any            // for fields of type any
	parents []reflect.Type // the enclosing types, which limit recursion
}

// fill sets v. A string gets the name of its field, so that exchanged fields are noticed.
func (f filler) fill(v reflect.Value, name string) {
	t := v.Type()
	if slices.Contains(f.parents, t) {
		return
	}
	f.parents = append(slices.Clip(f.parents), t)
	if seed, ok := seeds[t.String()]; ok && json.Unmarshal([]byte(seed), v.Addr().Interface()) == nil {
		return
	}
	switch {
	case v.CanInt():
		v.SetInt(1)
	case v.CanUint():
		v.SetUint(1)
	case v.CanFloat():
		v.SetFloat(0.5)
	case t.Kind() == reflect.Bool:
		v.SetBool(true)
	case t.Kind() == reflect.String:
		v.SetString(name)
	default:
		f.fillComposite(v, name)
	}
}

func (f filler) fillComposite(v reflect.Value, name string) {
	switch t := v.Type(); t.Kind() {
	case reflect.Interface:
		if t.NumMethod() == 0 {
			v.Set(reflect.ValueOf(f.content))
		}
	case reflect.Pointer:
		v.Set(reflect.New(t.Elem()))
		f.fill(v.Elem(), name)
	case reflect.Slice:
		v.Set(reflect.MakeSlice(t, 1, 1))
		f.fill(v.Index(0), name)
	case reflect.Array:
		for i := range v.Len() {
			f.fill(v.Index(i), name)
		}
	case reflect.Map:
		key := reflect.New(t.Key()).Elem()
		f.fill(key, "key")
		element := reflect.New(t.Elem()).Elem()
		f.fill(element, name)
		if key.Comparable() {
			v.Set(reflect.MakeMap(t))
			v.SetMapIndex(key, element)
		}
	case reflect.Struct:
		for i := range t.NumField() {
			if v.Field(i).CanSet() {
				f.fill(v.Field(i), t.Field(i).Name)
			}
		}
	}
}
