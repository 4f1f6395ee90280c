package main

import (
	"io"
	"strings"

	"muster/feature/messaging/bots"
	"muster/internal/fault"
	"muster/internal/format/text"
	"muster/internal/model/botapi"
)

type messageSendCmd struct {
	To   string `arg:"" help:"JID of a user or a room."`
	Text string `arg:"" optional:"" default:"-" help:"Text of the message. Omitted or -: read UTF-8 or UTF-16 from standard input."`
	Bot  string `required:"" help:"JID of the bot that sends the message (see muster bot create)."`
	Key  string `help:"Idempotency key: repeating the command within 24 hours sends no second message."`
	JSON bool   `help:"Print JSON."`
}

// Run returns when the message is committed.
func (c *messageSendCmd) Run(a *app) error {
	var in io.Reader = strings.NewReader(c.Text)
	if c.Text == "-" {
		in = a.in
	}
	body, err := readMessageText(in)
	if err != nil {
		return err
	}
	var receipt botapi.Receipt
	if err := a.operate(a.ctx, "message.send", bots.Send{Bot: c.Bot, To: c.To, Text: body, Key: c.Key}, &receipt); err != nil {
		return err
	}
	if c.JSON {
		return printJSON(a.out, receipt)
	}
	return a.printResult(receipt)
}

func readMessageText(in io.Reader) (string, error) {
	const limit = 4 * bots.MaxText // bytes; CRLF in UTF-16 becomes one
	raw, err := io.ReadAll(io.LimitReader(in, limit+1))
	if err != nil {
		return "", err
	}
	if len(raw) > limit {
		return "", bots.ErrTooLong
	}
	decoded, err := text.Decode(raw, "")
	if err != nil {
		return "", fault.New(fault.BadRequest, "message.send", "", err.Error()+"; nothing was sent. Convert the text to UTF-8, for example with iconv")
	}
	if len(decoded) > bots.MaxText {
		return "", bots.ErrTooLong
	}
	return decoded, nil
}
