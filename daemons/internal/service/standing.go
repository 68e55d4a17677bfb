package service

import (
	"errors"
	"fmt"
	"slices"

	"github.com/go-cyborg/cyborg/daemons/internal/config"
	"github.com/go-cyborg/cyborg/daemons/internal/deployment"
	"github.com/go-cyborg/cyborg/daemons/internal/logging"
)

// judge is the verdict on a configuration.
func (v Invocation) judge(c *config.Config) deployment.Verdict {
	if v.Judge == nil {
		return deployment.Verdict{}
	}
	return v.Judge(c)
}

// check finds everything that the daemon would not start with, beside wrong values. A start, check-config and HUP ask
// it.
func (v Invocation) check(c *config.Config) error {
	problems := []error{v.judge(c).Missing, logging.CheckConfig(c, v.Program), checkSocket(c)}
	if v.Check != nil {
		problems = append(problems, v.Check(c))
	}
	return errors.Join(problems...)
}

// checkAloud is check for somebody who reads: it also says what a start would log.
func (v Invocation) checkAloud(c *config.Config) error {
	verdict := v.judge(c)
	for _, f := range slices.Concat(verdict.Without, verdict.Embedded) {
		fmt.Fprintln(v.Stderr, "warning:", f.Text)
	}
	if text := logging.ConfigOf(c, v.Program, v.Stderr).RotationWarning(); text != "" {
		fmt.Fprintln(v.Stderr, "warning:", text)
	}
	if v.Advise != nil {
		v.Advise(c, logging.NewWarningLogger(v.Stderr))
	}
	return v.check(c)
}

// warn logs what check-config would warn of, at the start and whenever the files were read again.
func (p *Process) warn(c *config.Config) {
	for _, text := range slices.Concat(c.Warnings(), c.Ignored()) {
		p.log.Warn(text)
	}
	verdict := p.called.judge(c)
	for _, f := range verdict.Embedded {
		p.log.Warn(f.Text, "part", string(f.Part))
	}
	for _, f := range verdict.Without {
		p.log.Error(f.Text, "part", string(f.Part))
	}
	if text := logging.ConfigOf(c, p.called.Program, p.called.Stderr).RotationWarning(); text != "" {
		p.log.Warn(text)
	}
}

// stand tells readiness what the daemon serves with and without.
func (p *Process) stand(verdict deployment.Verdict) {
	for _, f := range verdict.Embedded {
		p.Readiness.Warn(string(f.Part), f.Text)
	}
	for _, f := range verdict.Without {
		p.Readiness.Lack(string(f.Part), errors.New(f.Text))
	}
}
