package log

// The gates of cluster version 10, which is unreleased.
var ()
