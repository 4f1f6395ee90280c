package main

import (
	"fmt"
	"io"
	"strings"

	"muster/edges/http/adminapi"
)

type certsRequestCmd struct {
	Names        []string `name:"name" help:"Additional DNS name or IP address, such as that of a load balancer or a future node."`
	Only         bool     `help:"Request only the names given with --name."`
	KeyType      string   `default:"rsa2048" help:"Type of the private key: rsa2048, rsa3072, rsa4096 or p256."`
	Organization string   `help:"Organization (O) in the subject."`
	Unit         string   `help:"Organizational unit (OU) in the subject."`
	Locality     string   `help:"City (L) in the subject."`
	State        string   `help:"State or province (ST) in the subject."`
	Country      string   `help:"Two-letter country code (C) in the subject."`
}

// Run prints a CSR.
func (c *certsRequestCmd) Run(a *app) error {
	out, err := call(a, adminapi.OpCertsRequest, adminapi.Body[adminapi.CertificateRequest]{Body: adminapi.CertificateRequest(*c)})
	if err != nil {
		return err
	}
	fmt.Fprintf(a.errs, "Names: %s\nThe private key is stored in the cluster. Submit the CSR to your CA, then run muster certs install CERTIFICATE.\n", strings.Join(out.Names, ", "))
	_, err = io.WriteString(a.out, out.CSR)
	return err
}

func warnMissingNames(a *app, missing []string) {
	if len(missing) > 0 {
		fmt.Fprintf(a.out, "Warning: the certificate lacks %s. Browsers and servers that connect to these names will reject it; muster certs request creates a CSR with all names.\n",
			strings.Join(missing, ", "))
	}
}
