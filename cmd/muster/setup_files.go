package main

import (
	"muster/edges/http/adminapi"
	"muster/fsm/config"
)

// setFilesAddress asks for the base URL of file links before the first is sent, because links in messages never change.
func (q *questions) setFilesAddress() error {
	// Answers on standard input count on a fixed sequence of questions.
	if _, terminal := q.terminal(); !terminal && !q.unattended() {
		return nil
	}

	address, err := q.ask(question{
		key:    "files_address",
		answer: q.file.FilesAddress,
		text:   "\nURL for file links whose name points to all nodes, such as https://files.example.com:8443 (empty: each link names one node)",
		check:  isFilesAddress,
	})
	if err != nil || address == "" {
		return err
	}

	_, err = call(q.a, adminapi.OpSettingsSet, adminapi.SetSetting{Name: "files.address", Body: adminapi.SettingChange{Value: address}})
	return err
}

func isFilesAddress(text string) error { return config.ValidateSetting("files.address", text) }
