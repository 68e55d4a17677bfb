package client_test

import (
	"encoding/json"
	"net/http"
	"testing"

	"github.com/gophercloud/gophercloud/v2"

	"github.com/go-cyborg/cyborg/client"
)

func TestDecodedErrorKeepsItsStatus(t *testing.T) {
	t.Parallel()
	got := new(client.Error)
	err := json.Unmarshal([]byte(`{"Status": 404, "Message": "m", "RequestID": "r"}`), got)
	if err != nil || got.Message != "m" || !gophercloud.ResponseCodeIs(got, http.StatusNotFound) {
		t.Errorf("decoded %+v, %v", got, err)
	}
}
