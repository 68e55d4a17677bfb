package nvme

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
)

// Marks hold the evidence for verifying an erase: canaries (patterns written before the erase) and salted hashes of the
// old content. They contain no tenant data and work whatever value erased blocks read as.
type Marks struct {
	Key      []byte `json:"key,omitempty"` // random per erase; seeds the canaries and salts the hashes
	Patterns []Mark `json:"patterns,omitempty"`
	Hashes   []Mark `json:"hashes,omitempty"`
}

// Mark is the location of a canary or hashed sample.
type Mark struct {
	Namespace uint32 `json:"nsid"`
	Offset    int64  `json:"offset"`
	Length    int    `json:"length"`
	Hash      []byte `json:"hash,omitempty"`
}

const (
	markSize    = 4096
	regular     = 32  // evenly spaced canaries, including the first and last block
	scattered   = 32  // canaries at random locations
	hashedBlock = 256 // locations whose content is hashed
	keySize     = 32

	largestBlock = 64 << 10 // bytes; drives have 512 or 4096
)

// places chooses the locations of canaries and hashed samples in one namespace. The totals are divided among many
// namespaces.
func places(key []byte, id uint32, n Namespace, many int) (patterns, hashes []Mark) {
	regular, scattered, hashed := max(regular/many, 2), max(scattered/many, 1), max(hashedBlock/many, 1)
	length := int64(max(markSize, int(n.BlockSize)))
	total := int64(n.Size) * int64(n.BlockSize)
	if total < length {
		length = int64(n.BlockSize)
	}
	if length == 0 || total < length {
		return nil, nil
	}
	count := total / length
	taken := map[int64]bool{}
	add := func(to *[]Mark, at int64) {
		if !taken[at] {
			taken[at] = true
			*to = append(*to, Mark{Namespace: id, Offset: at * length, Length: int(length)})
		}
	}
	for i := range int64(regular) {
		add(&patterns, i*(count-1)/int64(regular-1))
	}
	for i := range uint64(scattered + hashed) {
		sum := sha256.Sum256(binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint32(slices.Clone(key), id), i))
		to := &hashes
		if i < uint64(scattered) {
			to = &patterns
		}
		add(to, int64(binary.LittleEndian.Uint64(sum[:])%uint64(count)))
	}
	return patterns, hashes
}

// check rejects impossible locations, which indicate a damaged journal.
func (m Marks) check() error {
	for _, place := range slices.Concat(m.Patterns, m.Hashes) {
		if place.Length <= 0 || place.Length > largestBlock || place.Offset < 0 {
			return fmt.Errorf("%d bytes at %d of namespace %d cannot have been marked", place.Length, place.Offset, place.Namespace)
		}
	}
	return nil
}

// pattern returns the canary for the location.
func (m Mark) pattern(key []byte) []byte {
	out := make([]byte, 0, m.Length)
	seed := binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint32(slices.Clone(key), m.Namespace), uint64(m.Offset))
	for i := uint32(0); len(out) < m.Length; i++ {
		sum := sha256.Sum256(binary.LittleEndian.AppendUint32(slices.Clone(seed), i))
		out = append(out, sum[:]...)
	}
	return out[:m.Length]
}

func (m Mark) hash(key, content []byte) []byte {
	h := sha256.New()
	h.Write(key)
	h.Write(content)
	return h.Sum(nil)[:16]
}

// constant reports whether all bytes are equal.
func constant(b []byte) bool { return len(b) == 0 || bytes.Count(b, b[:1]) == len(b) }

// mark prepares the verification. A drive that takes no data any more, because its last sanitize failed or its firmware
// gave up, is erased all the same, and the record says that little was there to look for.
func (e *eraser) mark(ctx context.Context) error {
	if e.o.Verify == VerifyNone {
		return nil
	}
	marks := Marks{Key: make([]byte, keySize)}
	if _, err := e.o.Random.Read(marks.Key); err != nil {
		return fmt.Errorf("a key for the verification: %w", err)
	}
	writer, writes := e.t.(Writer)
	for _, s := range e.spaces {
		if s.Detached {
			continue
		}
		patterns, hashes := places(marks.Key, s.ID, s.Namespace, len(e.spaces))
		for _, m := range hashes {
			content := make([]byte, m.Length)
			if err := e.t.ReadAt(ctx, m.Namespace, content, m.Offset); err != nil {
				if isFatal(err) {
					return err
				}
				e.note("namespace %d could not be read before the erase: %v", s.ID, err)
				break
			}
			if !constant(content) {
				m.Hash = m.hash(marks.Key, content)
				marks.Hashes = append(marks.Hashes, m)
			}
		}
		if writes && !s.WriteProtected {
			marks.Patterns = append(marks.Patterns, patterns...)
		}
	}
	planned := marks.Patterns
	marks.Patterns = nil
	e.attempt.Marks = marks
	if err := e.save(); err != nil || len(planned) == 0 {
		return err
	}
	if err := e.guard(ctx); err != nil { // a pattern overwrites data
		return err
	}
	refused := map[uint32]bool{}
	for _, m := range planned {
		if refused[m.Namespace] {
			continue
		}
		if err := writer.WriteAt(ctx, m.Namespace, m.pattern(marks.Key), m.Offset); err != nil {
			if isFatal(err) {
				return err
			}
			e.note("patterns could not be written to namespace %d: %v", m.Namespace, err)
			refused[m.Namespace] = true
			continue
		}
		marks.Patterns = append(marks.Patterns, m)
	}
	e.attempt.Marks = marks
	return e.save()
}

// verify looks for what was there before.
func (e *eraser) verify(ctx context.Context) error {
	found := &e.record.Verification
	found.Mode = map[Verification]string{VerifySample: "sample", VerifyFull: "full", VerifyNone: "none"}[e.o.Verify]
	if e.o.Verify == VerifyNone {
		return nil
	}
	marks := e.attempt.Marks
	for i, m := range slices.Concat(marks.Patterns, marks.Hashes) {
		content := make([]byte, m.Length)
		if err := e.t.ReadAt(ctx, m.Namespace, content, m.Offset); err != nil {
			if isFatal(err) {
				return err
			}
			if e.record.Method == MethodZero { // after which everything can be read
				return &EraseError{Method: MethodZero, Reason: fmt.Sprintf("namespace %d cannot be read at byte %d", m.Namespace, m.Offset), Err: err}
			}
			found.Unreadable++
			continue
		}
		switch {
		case i < len(marks.Patterns) && bytes.Equal(content, m.pattern(marks.Key)):
			return &VerifyError{m.Namespace, m.Offset, "a pattern that was written before the erase"}
		case i >= len(marks.Patterns) && bytes.Equal(m.hash(marks.Key, content), m.Hash):
			return &VerifyError{m.Namespace, m.Offset, "what was there before the erase"}
		case e.record.Method == MethodZero && (!constant(content) || content[0] != 0):
			return &VerifyError{m.Namespace, m.Offset, "something else than zeroes"}
		case i < len(marks.Patterns):
			found.Patterns++
		default:
			found.Hashes++
		}
	}
	places := len(marks.Patterns) + len(marks.Hashes)
	mute := places > 0 && found.Unreadable == places
	if places == 0 {
		var err error
		if mute, err = e.mute(ctx); err != nil {
			return err
		}
	}
	if mute {
		return &EraseError{Method: e.record.Method, Reason: "the drive gives no data any more, so nobody can say whether it was erased"}
	}
	if e.o.Verify == VerifyFull && e.record.Method == MethodZero {
		return e.verifyZeroes(ctx)
	}
	return nil
}

// mute reports whether no attached namespace gives data, and why nobody could find out.
func (e *eraser) mute(ctx context.Context) (mute bool, err error) {
	for _, s := range e.spaces {
		if s.Detached || s.Size == 0 {
			continue
		}
		if err := e.t.ReadAt(ctx, s.ID, make([]byte, s.BlockSize), 0); err == nil || isFatal(err) {
			return false, err
		}
		mute = true
	}
	return mute, nil
}

// verifyZeroes reads everything that was zeroed.
func (e *eraser) verifyZeroes(ctx context.Context) error {
	for _, s := range e.spaces {
		at, err := e.firstData(ctx, s, func(int64) {})
		if err != nil {
			return fmt.Errorf("verify namespace %d: %w", s.ID, err)
		}
		if at >= 0 {
			return &VerifyError{s.ID, at, "something else than zeroes"}
		}
	}
	return nil
}
