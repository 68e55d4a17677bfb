package api

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/go-cyborg/cyborg/daemons/internal/api"
	"github.com/go-cyborg/cyborg/daemons/internal/api/authtoken"
	"github.com/go-cyborg/cyborg/daemons/internal/api/policy"
	"github.com/go-cyborg/cyborg/daemons/internal/config"
	"github.com/go-cyborg/cyborg/daemons/internal/service"
	"github.com/go-cyborg/cyborg/rpc"
)

const commandPolicy = "policy"

// usages are the sub-commands for --help.
func usages() []service.Term {
	return []service.Term{
		{Text: "policy list (--role ROLE... | --token TOKEN) [--json]", Help: "what a caller with these roles in a project, or with a token, may do, and by which rule"},
		{Text: "policy check RULE (--role ROLE... | --token TOKEN) [--json]", Help: "the same for one rule; exit code 3 when it refuses"},
	}
}

func policyOptions() []config.Option {
	return []config.Option{
		{Group: "policy", Name: "role", Flag: "role", Kind: config.MultiStr, Help: "role of the caller; may be repeated"},
		{Group: "policy", Name: "token", Flag: "token", Secret: true, Help: "token of the caller, which Keystone is asked for; OS_TOKEN in the environment counts too"},
		{Group: "policy", Name: "json", Flag: "json", Kind: config.Bool, Default: false, Help: "print JSON instead of a table"},
	}
}

// Exit codes of the sub-commands, beside 0.
const (
	exitFailed  = 1
	exitUsage   = 2
	exitRefused = 3
)

// runPolicy runs "policy list" or "policy check" and returns the exit code.
func runPolicy(ctx context.Context, v service.Invocation) int {
	fail := func(code int, err error) int {
		fmt.Fprintf(v.Stderr, "%s: %v\n", Program, err)
		return code
	}
	cfg, err := v.Load(ctx, policyOptions()...)
	if err != nil {
		return fail(exitFailed, err)
	}
	settings, err := api.Settings(cfg)
	if err != nil {
		return fail(exitFailed, err)
	}
	words := cfg.Args()
	rules := settings.Policy.Operations()
	switch {
	case len(words) == 2 && words[0] == commandPolicy && words[1] == "list":
	case len(words) == 3 && words[0] == commandPolicy && words[1] == "check":
		rules = words[2:]
	default:
		return fail(exitUsage, errors.New("write policy list, or policy check RULE; --help lists the options"))
	}
	caller, err := callerOf(ctx, cfg, v.Environ)
	if err != nil {
		return fail(exitFailed, err)
	}
	answers := make([]policy.Answer, len(rules))
	for i, rule := range rules {
		answers[i] = caller.Ask(settings.Policy, rule)
	}
	if err := printAnswers(v, cfg.Bool("policy", "json"), answers); err != nil {
		return fail(exitFailed, err)
	}
	if words[1] == "check" && !answers[0].Allowed {
		return exitRefused
	}
	return 0
}

// callerOf is who the options describe: somebody with roles in a project, or the holder of a token.
func callerOf(ctx context.Context, cfg *config.Config, environ []string) (api.Caller, error) {
	roles, token := cfg.List("policy", "role"), cfg.String("policy", "token")
	for _, pair := range environ {
		if text, ok := strings.CutPrefix(pair, "OS_TOKEN="); ok && token == "" && len(roles) == 0 {
			token = text
		}
	}
	if len(roles) > 0 == (token != "") {
		return api.Caller{}, errors.New("say who calls: --role ROLE, which may be repeated, or --token TOKEN")
	}
	if len(roles) > 0 {
		return api.Caller{Context: rpc.RequestContext{
			User: "user", ProjectID: "project", Roles: roles, IsAdmin: slices.Contains(roles, "admin"), IsAdminProject: true,
		}}, nil
	}
	callers, err := authtoken.New(authtoken.OptionsOf(cfg))
	if err != nil {
		return api.Caller{}, err
	}
	defer callers.Close()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "/v2", nil)
	if err != nil {
		return api.Caller{}, err
	}
	request.Header.Set("X-Auth-Token", token)
	return callers.Authenticate(request)
}

func printAnswers(v service.Invocation, asJSON bool, answers []policy.Answer) error {
	if asJSON {
		out := json.NewEncoder(v.Stdout)
		out.SetEscapeHTML(false)
		out.SetIndent("", "  ")
		return out.Encode(answers)
	}
	table := tabwriter.NewWriter(v.Stdout, 0, 0, 2, ' ', 0)
	for _, a := range answers {
		word := "no"
		if a.Allowed {
			word = "yes"
		}
		fmt.Fprintf(table, "%s\t%s\t%s\n", a.Rule, word, a.By)
	}
	return table.Flush()
}
