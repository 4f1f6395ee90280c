package cluster

import (
	"muster/fsm"
	"muster/fsm/cluster/clusterpb"
	"muster/internal/fault"
	"muster/log"
)

// A variable is a short text that the cluster stores for itself, and that is neither a setting nor a secret.
//
// Below log.Variables, release 2.0 may apply the same log and read the same variables, so they are sealed and stored in
// SecretTable. A row there is always the newer one, because setting the variable deletes it.

const (
	maxVariable  = 128 << 10 // bytes; enough for the values of two settings
	maxVariables = 256
)

var variableTable = fsm.NewTable[string, string]("cluster.variables", fsm.Impersonal).Since(log.Variables)

var errVariable = fault.Declare("variable.invalid", fault.NotAcceptable, "the variable has a malformed name or is too large, or there are too many")

// Variable returns a variable's value; "" if it has none. The function open decrypts the secret of that name.
func Variable(r fsm.Reader, name string, open func(name string) (string, error)) (string, error) {
	if value, err := open(name); value != "" || err != nil {
		return value, err
	}
	if _, sealedEmpty := Secret(r, name); sealedEmpty {
		return "", nil
	}

	return variableTable.Value(r, name), nil
}

// VariableEntry returns the log entry that sets a variable, or deletes it if the value is empty. The function seal
// encrypts a secret.
func VariableEntry(r fsm.Reader, name, value string, seal func(name, value string) ([]byte, error)) (*log.Entry, error) {
	if AtLeast(r, log.Variables) {
		return PlainVariableEntry(name, value), nil
	}

	sealed, err := seal(name, value)
	return SecretEntry(name, sealed), err
}

// PlainVariableEntry is VariableEntry for a cluster that has reached log.Variables.
func PlainVariableEntry(name, value string) *log.Entry {
	return log.New(log.VariableSet, &clusterpb.Variable{Name: fsm.Text(name), Value: fsm.Text(value)})
}

func setVariable(tx *fsm.Tx, body *clusterpb.Variable) error {
	full := !variableTable.Has(tx, body.Name) && variableTable.Range(tx).Count() >= maxVariables
	if full || len(body.Value) > maxVariable || !nodeName.MatchString(body.Name) {
		return errVariable.New(body.Name)
	}

	putVariable(tx, body.Name, body.Value)
	return nil
}

func putVariable(tx *fsm.Tx, name, value string) {
	SecretTable.Delete(tx, name)
	variableTable.PutOrDelete(tx, name, value, value != "")
}
