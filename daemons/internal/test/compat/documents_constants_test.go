package compat_test

import (
	"go/constant"
	"go/types"
	"regexp"
	"slices"
)

// withStoredWords lists the directories that store or send plain strings, such as the kinds of facts, the markers in columns
// and the names of files. No type tells these from other strings, so every package-level constant that matches storedWord is pinned.
var withStoredWords = []string{
	"arq", "daemons/agent", "daemons/internal/cmd/agent", "daemons/internal/cyborgrpc", "daemons/internal/drivers",
	"daemons/internal/fleet/erasure", "daemons/internal/hardware", "daemons/internal/hostrecord", "daemons/internal/store",
	"internal/drivestate", "internal/erasepolicy", "internal/placeholder", "internal/recordingfile", "internal/roster", "nvme/pool",
}

// storedWord matches a name of one or two words, but not a message or an SQL statement.
var storedWord = regexp.MustCompile(`^[\w.:@/-]+( [a-z-]*)?$`)

// storedFile matches the name of a document's file, which is pinned in any package.
var storedFile = regexp.MustCompile(`^\S+\.jsonl?$`)

// otherStoredConstants lists the stored constants that neither their type nor their form reveals.
var otherStoredConstants = []string{
	"daemons/internal/cmd/manage.outcomeAsked",
	"daemons/internal/cmd/manage.outcomeAvailable",
	"daemons/internal/cmd/manage.outcomeRefused",
	"daemons/internal/cmd/manage.outcomeUnknown",
	"daemons/internal/hardware.AnyMdevParent",
	"daemons/internal/hardware.disownedIDs",
	"daemons/internal/store.holderFormat",
	"daemons/internal/store.isPrecaution",
	"daemons/internal/store.isUnresolved",
	"daemons/internal/store.replacedSetSize",
	"internal/placeholder.lowestDomain",
}

// changeableConstants lists the constants, and the types of constants, whose values are meant to change.
var changeableConstants = []string{
	"daemons/internal/cyborgrpc.AgentVersion",
	"daemons/internal/cyborgrpc.ConductorVersion",
	"daemons/internal/remedy.Condition", // sentences that are only printed
	"daemons/internal/store.Head",
}

// addConstants adds the stored constants of a package. It needs the types of all documents.
func (w documentWalk) addConstants(p checkedPackage) {
	for _, name := range p.Scope().Names() {
		declared, isConstant := p.Scope().Lookup(name).(*types.Const)
		if isConstant && w.isStored(declared) {
			w.found[qualify(p.Package, name)] = []string{declared.Val().ExactString()}
		}
	}
}

func (w documentWalk) isStored(c *types.Const) bool {
	name := qualify(c.Pkg(), c.Name())

	var typeName string
	if named, ok := types.Unalias(c.Type()).(*types.Named); ok {
		typeName = qualify(named.Obj().Pkg(), named.Obj().Name())
	}

	switch {
	case slices.Contains(changeableConstants, name), slices.Contains(changeableConstants, typeName):
		return false
	case w.forms[typeName] != "", slices.Contains(otherStoredConstants, name):
		return true
	case c.Val().Kind() != constant.String:
		return false
	}

	text := constant.StringVal(c.Val())
	isStoredWord := isWithin(c.Pkg().Path(), withStoredWords) && storedWord.MatchString(text)

	return isStoredWord || storedFile.MatchString(text)
}
