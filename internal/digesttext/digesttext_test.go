package digesttext_test

import (
	"crypto/sha256"
	"encoding/hex"
	"testing"
	"unicode"

	"github.com/go-cyborg/cyborg/internal/digesttext"
)

func TestEveryCharacterIsQuotedAsInGo126(t *testing.T) {
	t.Parallel()

	// The same loop gave this value with fmt.Fprintf of Go 1.26.
	const want = "16b542ce88f56592ef0c3304b0268cb2099cf05082c38420d53bf8b585a1d74a"

	hash := sha256.New()
	for r := range unicode.MaxRune + 1 {
		hash.Write(digesttext.Format("%q\n", string(r)))
	}

	if got := hex.EncodeToString(hash.Sum(nil)); got != want {
		t.Errorf("the digest of all quoted characters is %s, want %s", got, want)
	}
}

func TestOnlyNewCharactersAndInvalidBytesAreEscaped(t *testing.T) {
	t.Parallel()

	const want = `["é" "\u1c89" "\U0001faea" "\xff"] true`

	got := digesttext.Format("%q %t", []string{"é", "\u1c89", "\U0001faea", "\xff"}, true)
	if string(got) != want {
		t.Errorf("the text is %s, want %s", got, want)
	}
}
