package migrate

// FileChunk is a part of a transferred file that comes from another server.
type FileChunk struct {
	Source  string `json:"source" label:"Source" help:"Location of the file on the old file server. It identifies the file in repeated imports."`
	Owner   string `json:"owner" label:"Owner" account:"" also:"new" help:"JID of the account that owns the file."`
	Name    string `json:"name" label:"Name" help:"File name that users see."`
	Size    int    `json:"size" label:"Size" help:"Size of the whole file, in bytes."`
	Offset  int    `json:"offset" label:"Position of this part in the file (bytes)" help:"Position of this chunk in the file, in bytes."`
	Content string `json:"content" label:"Content (Base64)" secret:"" help:"Content of this chunk, in Base64."`
}

// WantedFile asks for the file of a message. Except in a dry run, the message was not imported and must be sent again.
type WantedFile struct {
	Row   int    `json:"row"`   // of the batch, from 0
	Owner string `json:"owner"` // "" if no account can own the file
}
