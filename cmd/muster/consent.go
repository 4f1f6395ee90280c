package main

import (
	"os"

	"github.com/alecthomas/kong"

	"muster/internal/operation"
)

const confirmHelp = "Confirm the permanent deletion without a prompt."

// consentOf returns what a command line says about deletions that cannot be undone.
func (a *app) consentOf(cmd *kong.Context) operation.Consent {
	for _, flag := range cmd.Flags() {
		if flag.Name == "yes" && cmd.FlagValue(flag) == true {
			return operation.Confirmed
		}
	}

	if f, ok := a.in.(*os.File); ok && isTerminal(f) {
		return operation.AskFirst
	}
	return operation.Unstated
}

// confirmLoss asks whether the node may delete what it has described.
func (a *app) confirmLoss(loss string) error {
	return a.confirm(oneLine(loss)+" Continue?", "nothing was changed")
}
