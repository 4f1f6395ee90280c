// Package activityapi declares the operation that counts active users, with its input and result.
// Package feature/operations/activity implements it.
package activityapi

import "muster/internal/operation"

// OpActivity counts the users who have logged in or been connected.
var OpActivity = operation.Declare[Query, Activity]("user.activity", operation.HelpDesk,
	"Show the number of active users on each of the last 14 days, and how many members of each user group have logged in.")

// Query is the input of user.activity.
type Query struct {
	Group string `json:"group" label:"Group" help:"Count only the members of the user group with this name or ID."`
}

// Activity is the result of user.activity.
type Activity struct {
	operation.Sentence
	Warning string  `json:"warning,omitempty"` // names the nodes whose logins are missing
	Days    []Day   `json:"days"`              // oldest first
	Groups  []Group `json:"groups"`            // those with the most members who have not logged in come first
}

// Day is a day in UTC.
type Day struct {
	Day    string `json:"day"`
	Active int    `json:"active"`
}

// Group counts the members of a user group who may log in.
type Group struct {
	Group       string `json:"group"`
	Members     int    `json:"members"`
	ActiveToday int    `json:"active_today"`
	ActiveWeek  int    `json:"active_week"` // today and the six days before
	NoLogin     int    `json:"no_login"`
}
