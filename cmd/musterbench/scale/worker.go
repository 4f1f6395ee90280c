package scale

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
)

// clientsPerWorker bounds the connections of one process.
const clientsPerWorker = 15_000

// ServeWorker runs a pool of idle clients. It reads a JSON configuration, then answers requests until in is closed.
func ServeWorker(ctx context.Context, in io.Reader, out io.Writer) error {
	decoder, encoder := json.NewDecoder(in), json.NewEncoder(out)
	var config poolConfig
	if err := decoder.Decode(&config); err != nil {
		return err
	}
	p, err := newPool(config)
	if err != nil {
		return err
	}
	go p.login(ctx)
	for err == nil {
		var q request
		if err = decoder.Decode(&q); err == nil {
			err = encoder.Encode(p.poll(q))
		}
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// worker is a child process that runs ServeWorker.
type worker struct {
	cmd *exec.Cmd
	in  *json.Encoder
	out *json.Decoder
}

func startWorker(config poolConfig) (*worker, error) {
	// Unlike the executable's path, this is still the same program after a rebuild during a long import.
	cmd := exec.Command("/proc/self/exe", "scale-worker")
	cmd.Args[0], cmd.Stderr = os.Args[0], os.Stderr
	cmd.Env = append(os.Environ(), "GOMAXPROCS=1") // no spinning threads that compete with the nodes
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	w := &worker{cmd: cmd, in: json.NewEncoder(in), out: json.NewDecoder(out)}
	if err := w.in.Encode(config); err != nil {
		w.kill()
		return nil, err
	}
	return w, nil
}

func (w *worker) poll(q request) (status poolStatus, err error) {
	if err = w.in.Encode(q); err == nil {
		err = w.out.Decode(&status)
	}
	return status, err
}

func (w *worker) kill() {
	_ = w.cmd.Process.Kill()
	_ = w.cmd.Wait()
}
