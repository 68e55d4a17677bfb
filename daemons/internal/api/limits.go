package api

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/go-cyborg/cyborg/daemons/internal/api/admission"
)

// Size limits of requests and error messages.
const (
	maxBody    = 1 << 20 // bytes of a request's body
	maxNesting = 100     // nesting depth of JSON; valid requests need at most 4
	maxText    = 4 << 10 // bytes of an error message or a logged text, which may echo the input
)

// readBody reads the request body and charges the budget for decoding it. It reads nothing if Content-Length exceeds the
// limit or the budget.
func (c *call) readBody() ([]byte, error) {
	large := refuse(http.StatusRequestEntityTooLarge, "The request body is larger than %d bytes.", maxBody)
	if c.request.ContentLength > maxBody {
		return nil, large
	}

	length := c.request.ContentLength
	if length < 0 { // chunked
		length = maxBody
	}

	if err := c.ticket.Grow(2 * length); err != nil { // ReadAll copies the content
		return nil, err
	}

	content, err := io.ReadAll(http.MaxBytesReader(nil, c.request.Body, maxBody))
	if _, over := errors.AsType[*http.MaxBytesError](err); over {
		return nil, large
	}
	if err != nil {
		return nil, badRequest("The request body cannot be read: %v", err)
	}

	return content, c.ticket.Grow(admission.JSONCost(content))
}

// checkJSON rejects invalid or too deeply nested JSON.
func checkJSON(text []byte) error {
	depth := 0
	inString := false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case inString && c == '\\':
			i++
		case c == '"':
			inString = !inString
		case inString:
		case c == '[', c == '{':
			if depth++; depth > maxNesting {
				return badRequest("The request body is nested deeper than %d levels.", maxNesting)
			}
		case c == ']', c == '}':
			depth--
		}
	}

	if !json.Valid(text) {
		return badRequest("Request is not in valid JSON format")
	}

	return nil
}

// shorten truncates text to maxText bytes at a character boundary.
func shorten(text string) string {
	if len(text) <= maxText {
		return text
	}

	end := maxText
	for !utf8.RuneStart(text[end]) {
		end--
	}

	return text[:end] + "…"
}

// escapeForLog truncates text and escapes newlines and control characters for the log.
func escapeForLog(text string) string {
	text = shorten(text)
	if strings.IndexFunc(text, func(r rune) bool { return !unicode.IsPrint(r) }) < 0 {
		return text
	}

	var b strings.Builder
	for _, r := range text {
		if unicode.IsPrint(r) {
			b.WriteRune(r)
			continue
		}
		b.WriteString(strings.Trim(strconv.QuoteRune(r), "'"))
	}

	return b.String()
}

// escapeQuery percent-encodes non-ASCII bytes in the query, as RFC 3986 requires, so that logged URLs are ASCII.
func escapeQuery(r *http.Request) *http.Request {
	foreign := func(c rune) bool { return c >= utf8.RuneSelf }
	if strings.IndexFunc(r.URL.RawQuery, foreign) < 0 {
		return r
	}

	var b strings.Builder
	for _, c := range []byte(r.URL.RawQuery) {
		if c < utf8.RuneSelf {
			b.WriteByte(c)
			continue
		}
		b.WriteString(url.QueryEscape(string([]byte{c})))
	}

	address := *r.URL
	address.RawQuery = b.String()

	out := *r
	out.URL = &address
	return &out
}
