package cucm

import (
	"muster/internal/fault"
)

// SingleSignOnPath is where CUCM and presence nodes describe their login methods to clients.
const SingleSignOnPath = "/ssosp/ws/public/singleSignOn"

// ErrUnconfinedToken refuses an access token that can read more than one user's record.
var ErrUnconfinedToken error = fault.New(fault.Unauthorized, "uds.token", "",
	"CUCM's UDS lets the access token read another user's record, so it does not prove who logs in")
