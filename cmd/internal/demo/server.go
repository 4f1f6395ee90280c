package demo

import (
	"os"
	"os/exec"
	"path/filepath"

	"muster/internal/fault"
)

// FindServer returns the absolute path of the server to run: the one named, else the
// musterd beside this program (through links, too), on the PATH, or in bin.
func FindServer(named string) (string, error) {
	if named != "" {
		return lookUp(named)
	}
	if self, err := os.Executable(); err == nil {
		if found := beside(self); found != "" {
			return found, nil
		}
	}
	if found, err := exec.LookPath("musterd"); err == nil {
		return filepath.Abs(found)
	}
	return lookUp(filepath.Join("bin", "musterd")) // `go run ./cmd/muster` in a checkout
}

// beside returns the server in a program's folder, or in that of the file that the program's name links to; "" if there is none.
func beside(program string) string {
	real, err := filepath.EvalSymlinks(program)
	if err != nil {
		real = program
	}
	for _, p := range []string{program, real} {
		if found, err := exec.LookPath(filepath.Join(filepath.Dir(p), "musterd")); err == nil {
			return found
		}
	}
	return ""
}

// lookUp finds a program in the working folder, or on the PATH if its name has no folder.
func lookUp(name string) (string, error) {
	here, err := filepath.Abs(name)
	if err == nil {
		if _, err = exec.LookPath(here); err == nil {
			return here, nil
		}
	}
	if found, err := exec.LookPath(name); err == nil {
		return filepath.Abs(found)
	}
	return "", &fault.Error{Code: fault.NotFound, Op: "demo.server", Subject: name,
		Text: "cannot find the server " + name + ": put musterd next to muster or on the PATH, or specify it with --binary (make build builds both)", Err: err}
}
