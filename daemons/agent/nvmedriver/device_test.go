package nvmedriver

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestBoardInfoBeginsWithTheSerialNumber(t *testing.T) {
	t.Parallel()

	board, err := json.Marshal(boardInfo{Serial: "S1", Firmware: "1", Withdrawn: true, Distinct: true})
	if err != nil {
		t.Fatal(err)
	}

	if want := `{"serial":"S1"`; !strings.HasPrefix(string(board), want) {
		t.Errorf("vendor_board_info is %s, want it to begin with %s, which the store searches for", board, want)
	}
}
