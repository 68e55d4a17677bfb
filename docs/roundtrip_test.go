package docs_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"reflect"
	"testing"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/nvme"
	"github.com/go-cyborg/cyborg/ovo"
	"github.com/go-cyborg/cyborg/reconcile"
	"github.com/go-cyborg/cyborg/rpc"
)

func TestDecodersRestoreTheValueOrFail(t *testing.T) {
	t.Parallel()
	info, infoErr := arq.ParseHandleInfo(`{"bus":  "3b", "note": "<a>"}`)
	controller, err := nvme.DecodeController(bytes.Repeat([]byte{0x7e}, 4096))
	if err := errors.Join(err, infoErr); err != nil {
		t.Fatal(err)
	}
	for decodes, values := range map[bool][]any{
		true: {
			info,
			arq.HandleInfo{},
			controller,
			nvme.Explanation{Capabilities: nvme.EraseCapabilities{WriteZeroes: true}},
			ovo.Tuple{"a", true, nil},
			ovo.FieldDefinition{Default: "a", Type: ovo.TypeSpec{Values: ovo.OneOf("a")}},
			[]ovo.Values{{}, ovo.ListedOneOf("a"), ovo.SubstringOf("")},
		},
		false: {
			reconcile.Plan{Devices: []reconcile.DevicePlan{{Want: &reconcile.Device{}}}},
			reconcile.Usage{},
			reconcile.Hold{},
			rpc.RemoteError{},
			ovo.Tuple{int64(1)},
			ovo.History{ovo.V("1.0")},
			ovo.FieldDefinition{Default: int64(1)},
			ovo.TypeSpec{ElementDefault: int64(1)},
		},
	} {
		for _, want := range values {
			text, err := json.Marshal(want)
			if err != nil {
				t.Errorf("%T no longer encodes: %v", want, err)
			}
			got := reflect.New(reflect.TypeOf(want))
			if err := json.Unmarshal(text, got.Interface()); (err == nil) != decodes || decodes && !reflect.DeepEqual(got.Elem().Interface(), want) {
				t.Errorf("%+v became %+v, %v", want, got.Elem(), err)
			}
		}
	}
}
