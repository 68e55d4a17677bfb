// Command values writes or reads the JSON of exported types. The compatibility test runs it inside a release or the
// current tree, together with a generated file that declares exportedTypes. It must therefore import no package of
// the module.
//
// "values write" prints samples of each type. "values read" decodes the samples on its input and encodes them again.
package main

import (
	"encoding/json"
	"fmt"
	"log"
	"os"
	"reflect"
	"slices"
)

// sample is the JSON of one value.
type sample struct {
	Written   string `json:"written"`
	Rewritten string `json:"rewritten,omitempty"` // Written, decoded and encoded again; empty if that changes nothing
	Error     string `json:"error,omitempty"`     // why Written cannot be decoded
}

func main() {
	samples := map[string][]sample{}
	if os.Args[1] == "write" {
		for name, t := range exportedTypes {
			if readable := writeSamples(t); len(readable) > 0 {
				samples[name] = readable
			}
		}
	} else {
		if err := json.NewDecoder(os.Stdin).Decode(&samples); err != nil {
			log.Fatal(err)
		}
		readSamples(samples)
	}
	if err := json.NewEncoder(os.Stdout).Encode(samples); err != nil {
		log.Fatal(err)
	}
}

// writeSamples returns the JSON of the zero value and of filled values, except for what the same code cannot read.
func writeSamples(t reflect.Type) (samples []sample) {
	values := []reflect.Value{reflect.New(t)}
	for _, content := range []any{"text", true, 0.5, int64(7), []any{}, []any{"text", int64(7)}, map[string]any{"key": 0.5}} {
		filled := reflect.New(t)
		filler{content: content}.fill(filled.Elem(), "text")
		values = append(values, filled)
	}
	for _, v := range values {
		text, err := encode(v)
		if err != nil {
			continue
		}
		if s := readSample(t, text); s.Error == "" && !slices.Contains(samples, s) {
			samples = append(samples, s)
		}
	}
	return samples
}

// readSamples replaces each sample by the result of reading it. It drops the types that do not exist here.
func readSamples(samples map[string][]sample) {
	for name, list := range samples {
		t, exists := exportedTypes[name]
		if !exists {
			delete(samples, name)
			continue
		}
		for i, s := range list {
			list[i] = readSample(t, s.Written)
		}
	}
}

func readSample(t reflect.Type, text string) sample {
	v := reflect.New(t)
	if err := json.Unmarshal([]byte(text), v.Interface()); err != nil {
		return sample{Written: text, Error: err.Error()}
	}
	again, err := encode(v)
	if err != nil {
		return sample{Written: text, Error: err.Error()}
	}
	if again == text {
		return sample{Written: text}
	}
	return sample{Written: text, Rewritten: again}
}

// encode turns a panic into an error, because a made-up value can violate the invariants of its type.
func encode(v reflect.Value) (text string, err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("panic: %v", cause)
		}
	}()
	raw, err := json.Marshal(v.Interface())
	return string(raw), err
}
