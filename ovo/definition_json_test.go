package ovo_test

import (
	"encoding/json"
	"reflect"
	"testing"

	"github.com/go-cyborg/cyborg/ovo"
)

func TestStructThatEmbedsADefinitionKeepsItsFieldsInJSON(t *testing.T) {
	t.Parallel()
	type field struct {
		ovo.FieldDefinition
		Help string
	}
	type spec struct {
		ovo.TypeSpec
		Help string
	}
	enum := ovo.TypeSpec{Name: "Enum", Values: ovo.OneOf("a", "b")}
	for _, want := range []any{
		&field{ovo.FieldDefinition{Name: "f", Type: enum, HasDefault: true, Default: "a"}, "text"},
		&field{ovo.FieldDefinition{Name: "f", Type: ovo.TypeSpec{Name: "Float"}, HasDefault: true, Default: 1.5}, "text"},
		&spec{ovo.TypeSpec{Name: "List", Element: &enum, ElementDefault: "b"}, "text"},
		&ovo.Definition{Name: "C", Version: "1.0", Fields: []ovo.FieldDefinition{{Name: "f", Default: []any{}}}},
	} {
		text, err := json.Marshal(want)
		if err != nil {
			t.Fatal(err)
		}
		got := reflect.New(reflect.TypeOf(want).Elem()).Interface()
		if err := json.Unmarshal(text, got); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%+v became %+v, %v", want, got, err)
		}
	}
}
