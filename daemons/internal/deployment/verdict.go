package deployment

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/go-cyborg/cyborg/daemons/internal/config"
	"github.com/go-cyborg/cyborg/daemons/internal/openstack/keystone"
)

// Part is something that a program uses.
type Part string

// The parts, by the names that /readyz shows.
const (
	Bus       Part = "message bus"
	Database  Part = "database"
	Placement Part = "placement"
	Nova      Part = "nova"
	Tokens    Part = "keystone_authtoken"
)

// Verdict is what a configuration means for a program.
type Verdict struct {
	// Trial allows embedded parts.
	Trial bool
	// Missing joins everything that the program uses and that is not named, or cannot be logged in to: it must not
	// start.
	Missing error
	// Embedded are the parts that stand in for a service: a WARNING each.
	Embedded []Finding
	// Without are the services that the program serves without, although it is not ready then: an ERROR each.
	Without []Finding
}

// Lacks reports whether the program serves without a part.
func (v Verdict) Lacks(part Part) bool {
	return slices.ContainsFunc(v.Without, func(f Finding) bool { return f.Part == part })
}

// Finding says how it stands with a part, and what to do about it.
type Finding struct {
	Part Part
	Text string
}

// Conductor judges a configuration for cyborg-conductor.
func Conductor(cfg *config.Config) Verdict { return judge(cfg, Bus, Database, Placement, Nova) }

// API judges a configuration for cyborg-api.
func API(cfg *config.Config) Verdict {
	uses := []Part{Bus, Database, Placement, Tokens}
	if cfg.String("api", "auth_strategy") == "noauth" {
		uses = uses[:3]
	}
	v := judge(cfg, uses...)
	for i := range v.Embedded {
		if v.Embedded[i].Part == Placement {
			v.Embedded[i].Text = "there is no Placement: it is not told when a device is enabled or disabled: for trials"
		}
	}
	return v
}

// Agent judges a configuration for cyborg-agent, which reaches everything through the conductor.
func Agent(cfg *config.Config) Verdict { return judge(cfg, Bus) }

// Tool judges a configuration for the commands that look at the database and at Placement.
func Tool(cfg *config.Config) Verdict { return judge(cfg, Database, Placement) }

// DBSync judges a configuration for cyborg-dbsync.
func DBSync(cfg *config.Config) Verdict { return judge(cfg, Database) }

// Standalone is the verdict for cyborg-standalone, whatever its configuration says.
func Standalone(*config.Config) Verdict {
	return Verdict{Trial: true, Embedded: []Finding{
		{Bus, "the message bus is in this process"},
		{Database, "the database is a SQLite file in the state directory"},
		{Placement, "Placement is in the memory of this process"},
		{Nova, "there is no Nova: what it would be told is kept in memory"},
	}}
}

// judge is the one place that decides.
func judge(cfg *config.Config, uses ...Part) Verdict {
	why := elsewhere(cfg)
	j := judgment{cfg: cfg, Verdict: Verdict{Trial: len(why) == 0}}
	for _, part := range uses {
		if option, ok := named[part]; ok {
			j.address(part, option)
		} else {
			j.service(part)
		}
	}
	problems := append(j.absent, j.wrong...)
	if len(problems) > 0 { // the list is of everything
		for _, f := range j.Without {
			problems = append(problems, errors.New(f.Text))
		}
		j.Without = nil
	}
	if len(j.absent) > 0 {
		problems = append(problems, fmt.Errorf("embedded parts and defaults serve a trial only, and this is none: %s", strings.Join(why, ", ")))
	}
	j.Missing = errors.Join(problems...)
	return j.Verdict
}

// judgment is a verdict in the making.
type judgment struct {
	Verdict
	cfg           *config.Config
	absent, wrong []error
}

// address judges a part that one option names.
func (j *judgment) address(part Part, option config.Name) {
	switch {
	case !j.Trial && unset(j.cfg, option):
		j.absent = append(j.absent, fmt.Errorf("%s is missing: write %s", option, example[part]))
	case part == Database && inFile(j.cfg):
		j.Embedded = append(j.Embedded, Finding{part, standIn[part]})
	}
}

// service judges a part that is reached with the credentials of its section.
func (j *judgment) service(part Part) {
	section := string(part)
	switch {
	case j.Trial:
		j.Embedded = append(j.Embedded, Finding{part, standIn[part]})
	case j.cfg.Sets(section):
		if err := keystone.OptionsOf(j.cfg, section).CheckOptions(); err != nil {
			j.wrong = append(j.wrong, err)
		}
	case part == Nova: // some deployment tools write none
		j.Without = append(j.Without, Finding{part, noNova})
	default:
		j.absent = append(j.absent, errors.New(absent[part]))
	}
}
