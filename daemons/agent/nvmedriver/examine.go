package nvmedriver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/go-cyborg/cyborg/nvme"
	"github.com/go-cyborg/cyborg/pci"
)

// plan finds out whether a drive can be erased as its rule says now.
func (d *Driver) plan(v view) (kept, error) {
	k, address := v.kept, v.decision.Device.Address.String()
	t, err := d.cfg.Machine.Open(address, false)
	if err != nil {
		return k, err
	}
	defer t.Close()
	explained, err := nvme.Explain(context.Background(), t, d.cfg.Machine, nvme.Options{Address: address, Serial: v.now.Serial, Policy: v.policy})
	refused := new(nvme.RefusedError)
	switch {
	case errors.As(err, &refused):
		k.Refused = refused.Error()
	case err != nil:
		return k, err
	default:
		k.Refused = d.tooLong(explained)
		if k.Baseline == nil {
			k.Baseline = &nvme.Baseline{Firmware: explained.Firmware, Namespaces: explained.Namespaces}
		}
	}
	k.Policy, k.Timeout, k.Drive, k.Address, k.Plugged = v.policy, d.cfg.Timeout, v.now, address, d.cfg.Machine.Plugged(address)
	if !d.works() { // an operator looks, maybe as another user
		return k, nil
	}
	return k, d.memory.save(k)
}

// tooLong says that an erase would not be done in time, "" when it would, or when nobody knows.
func (d *Driver) tooLong(e nvme.Explanation) string {
	if takes := e.Steps[0].Estimate; takes > d.cfg.Timeout {
		return fmt.Sprintf("%s takes about %s, and [nvme] cleanup_timeout allows %s", e.Steps[0].Method, takes.Round(time.Minute), d.cfg.Timeout)
	}
	return ""
}

// lookAgain is how long a drive that holds data is not read again, as it may have been wiped by hand, and how long one is not
// erased again whose erase could not be recorded.
const lookAgain = time.Hour

// pause leaves a drive alone for [lookAgain].
func (j *job) pause() {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.again[j.key] = time.Now().Add(lookAgain)
}

func (d *Driver) paused(key string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return time.Now().Before(d.again[key])
}

// examine looks at a drive that was never seen: whether it can be erased, and whether it may be.
func (d *Driver) examine(v view) {
	address := v.decision.Device.Address
	key := cmp.Or(v.serial(), address.String())
	if d.paused(key) && !d.memory.adopted(v.serial(), address.String()) {
		return
	}
	d.start(key, address, "", DoingRead, func(ctx context.Context, j *job) {
		why, err := j.firstSight(ctx, v)
		switch {
		case ctx.Err() != nil:
		case err != nil:
			j.reason(j.address, "nobody could look at it: "+err.Error())
		case why != "":
			j.reason(j.address, why)
		default:
			j.reason(j.address, "")
			j.mu.Lock()
			delete(j.again, j.key)
			j.mu.Unlock()
			j.log.Info("nvme drive is taken", "address", j.address.String(), "serial", v.serial())
			j.work.look()
		}
	})
}

// firstSight says why a drive waits, "" when it may be reported from now on.
func (j *job) firstSight(ctx context.Context, v view) (why string, err error) {
	address := j.address.String()
	driver, err := j.cfg.Machine.Driver(ctx, address)
	if err != nil {
		return "", err
	}
	if driver != "nvme" { // somebody may have put it there for another purpose
		has := "no driver"
		if driver != "" {
			has = "the driver " + driver
		}
		return "it was never seen and has " + has + ": bind it to the driver nvme, so that it can be looked at", nil
	}
	if v.now, err = j.cfg.Machine.Find(address); err != nil {
		return "", err
	}
	if v.now.Serial == "" {
		return "it has no serial number, so nobody could tell it from another one", nil
	}
	if v.kept.Serial != v.now.Serial {
		v.kept, _ = j.memory.load(v.now.Serial, address) // what is damaged is found out again
	}
	if users, err := j.users(ctx, pci.Device{Address: j.address, Driver: driver}, j.key); err != nil || len(users) > 0 {
		return usedByHost(users), err
	}
	k, err := j.plan(v)
	switch {
	case err != nil:
		return "", err
	case k.Refused != "":
		return "it could not be erased after a guest: " + k.Refused, nil
	}
	k.Driver = driver
	if k.Seen == "" {
		if err := j.mayErase(ctx, &k); err != nil {
			return "", err
		}
	}
	if err := j.memory.save(k); err != nil || k.Seen != seenAdopted {
		return k.Waits, err
	}
	return "", j.memory.taken(k.Serial, k.Address)
}

// twins reports whether another drive is here that says it is the same one, as some cheap and emulated ones do. A controller of
// the same drive on another bus cannot be told from one: then no record speaks for either.
func (d *Driver) twins(k *kept) bool {
	here, err := pci.ParseAddress(k.Address)
	if err != nil {
		return false
	}
	d.mu.Lock()
	met := maps.Clone(d.met)
	d.mu.Unlock()
	for at, other := range met {
		same := other.Serial == k.Serial && other.Model == k.Model && (at.Domain != here.Domain || at.Bus != here.Bus)
		if same && other.plugged == d.cfg.Machine.Plugged(at.String()) { // else it is gone
			return true
		}
	}
	return false
}

// mayErase finds out why a drive that was never seen may be erased without a question, or what speaks against it.
func (j *job) mayErase(ctx context.Context, k *kept) error {
	last, used, began := j.memory.last(k.Drive), j.used(k.Serial, k.Address), time.Now().UTC()
	switch {
	case j.memory.adopted(k.Serial, k.Address):
		k.Seen = seenAdopted
	case last.clean() && last.Finished.After(used) && !j.twins(k):
		k.Seen = seenRecord
	case j.cfg.AdoptNonempty:
		k.Seen = seenOption
	}
	if k.Seen != "" {
		k.Waits, k.Since = "", latest(began, used.Add(1))
		return nil
	}
	holds, err := j.holds(ctx, *k)
	if err == nil && holds == "" && !j.used(k.Serial, k.Address).Before(began) {
		holds = "what the host has written while it was read"
	}
	if err != nil || holds != "" {
		j.pause()
	}
	switch {
	case err != nil:
		return err
	case holds != "":
		k.Waits = fmt.Sprintf("it was never seen and holds %s: if that may be destroyed, run cyborg-agent nvme adopt %s --serial %s", holds, k.Address, k.Serial)
	default:
		k.Seen, k.Waits, k.Since = seenZeroes, "", began
	}
	return nil
}

// blank reads all of a drive and says what it holds, "" for zeroes. Two drives are read at a time.
func (j *job) blank(ctx context.Context, t nvme.Transport, o nvme.Options) (string, error) {
	select {
	case j.work.reads <- struct{}{}:
	case <-ctx.Done():
		return "", ctx.Err()
	}
	defer func() { <-j.work.reads }()
	return nvme.Blank(ctx, t, o)
}

// holds reads a drive and says what is on it, "" when all of it is zeroes. Whoever wants to use the drive meanwhile can.
func (j *job) holds(ctx context.Context, k kept) (string, error) {
	t, err := j.cfg.Machine.Open(k.Address, false)
	if err != nil {
		return "", err
	}
	defer t.Close()
	o := nvme.Options{Address: k.Address, Serial: k.Serial, Progress: j.progress}
	sample, err := nvme.Sample(ctx, t, o)
	if err != nil {
		return "", err
	}
	if places := sample.Data + sample.Constant + sample.Unreadable; places > 0 {
		return fmt.Sprintf("something else than zeroes at %d of %d places", places, sample.Places), nil
	}
	holds, err := j.blank(ctx, t, o)
	if err != nil || holds != "" {
		return holds, err
	}
	users, err := j.cfg.Machine.Users(ctx, k.Address)
	return strings.Join(users, ", "), err
}
