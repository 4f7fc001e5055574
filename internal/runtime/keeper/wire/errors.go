package wire

import "errors"

// ErrIdle is returned by Receive when the deadline has passed and no frame has begun.
var ErrIdle = errors.New("no frame received before the deadline")
