package caps

import (
	"strings"
	"testing"
)

const form = `<x xmlns="jabber:x:data" type="result"><field var="os"><value>Mac</value></field>` +
	`<field var="FORM_TYPE" type="hidden"><value>urn:xmpp:dataforms:softwareinfo</value></field>` +
	`<field var="ip_version" type="text-multi"><value>ipv6</value><value>ipv4</value></field></x>`

func TestFormsAreSorted(t *testing.T) {
	lines := strings.Join(sortedForms([][]byte{[]byte(form)})[0], "<")
	if lines != "urn:xmpp:dataforms:softwareinfo<ip_version<ipv4<ipv6<os<Mac" {
		t.Errorf("the form is hashed as %s", lines)
	}
}
