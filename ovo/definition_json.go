package ovo

import (
	"encoding/json"
	"errors"
)

// refuseJSON is the result of decoding a value whose JSON form is incomplete.
func refuseJSON(name string) error {
	return errors.New("an ovo." + name + " cannot be decoded from JSON without loss; build it in Go")
}

// UnmarshalJSON always fails, because the JSON form lacks the change.
func (*Change) UnmarshalJSON([]byte) error { return refuseJSON("Change") }

// UnmarshalJSON always fails, because the JSON form lacks the version and its changes.
func (*Entry) UnmarshalJSON([]byte) error { return refuseJSON("Entry") }

// checkLossless refuses decoded numbers and containers, each of which several types of the value model encode to.
func checkLossless(owner string, values ...any) error {
	for _, v := range values {
		switch v.(type) {
		case nil, string, bool:
		default:
			return refuseJSON(owner + " that holds a number or container")
		}
	}
	return nil
}

// UnmarshalJSON accepts only strings, booleans and null, because JSON does not keep the types of other elements.
func (t *Tuple) UnmarshalJSON(data []byte) error {
	if err := json.Unmarshal(data, (*[]any)(t)); err != nil {
		return err
	}
	return checkLossless("Tuple", *t...)
}

// UnmarshalJSON fails unless the default is a string, a boolean or null; see [Tuple.UnmarshalJSON].
func (d *FieldDefinition) UnmarshalJSON(data []byte) error {
	type fields FieldDefinition
	if err := json.Unmarshal(data, (*fields)(d)); err != nil {
		return err
	}
	return checkLossless("FieldDefinition", d.Default)
}

// UnmarshalJSON fails unless ElementDefault is a string, a boolean or null; see [Tuple.UnmarshalJSON].
func (s *TypeSpec) UnmarshalJSON(data []byte) error {
	type fields TypeSpec
	if err := json.Unmarshal(data, (*fields)(s)); err != nil {
		return err
	}
	return checkLossless("TypeSpec", s.ElementDefault)
}

// valuesJSON has at most one field set.
type valuesJSON struct {
	OneOf       Tuple   `json:",omitzero"`
	ListedOneOf Tuple   `json:",omitzero"`
	SubstringOf *string `json:",omitzero"`
}

// MarshalJSON encodes the values under the name of their constructor, as in {"OneOf": ["a", "b"]}.
func (v Values) MarshalJSON() ([]byte, error) {
	var form valuesJSON
	switch list := v.list.(type) {
	case Tuple:
		form.OneOf = list
	case []any:
		form.ListedOneOf = list
	case string:
		form.SubstringOf = &list
	}
	return json.Marshal(form)
}

// UnmarshalJSON reverses [Values.MarshalJSON].
func (v *Values) UnmarshalJSON(data []byte) error {
	var form valuesJSON
	err := json.Unmarshal(data, &form)
	switch {
	case form.OneOf != nil:
		v.list = form.OneOf
	case form.ListedOneOf != nil:
		v.list = []any(form.ListedOneOf)
	case form.SubstringOf != nil:
		v.list = *form.SubstringOf
	}
	return err
}
