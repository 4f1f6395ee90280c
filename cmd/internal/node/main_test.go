package node

import (
	"testing"

	"muster/internal/panics/panicstest"
)

func TestMain(m *testing.M) { panicstest.Main(m) }
