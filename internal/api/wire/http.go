package wire

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
)

// maxHead is the maximum size of a response's status line and headers, in bytes.
const maxHead = 64 << 10

// answer is cmand's HTTP response to one request.
type answer struct {
	io.Reader // the body
	limit     *io.LimitedReader
	code      string // status code and reason phrase, such as "200 OK"
	close     func()
	conn      net.Conn
}

// send sends one request on its own connection, and reads the response headers. Canceling ctx interrupts reads.
func (c *Client) send(ctx context.Context, method, path string, body []byte) (*answer, error) {
	request, err := http.NewRequest(method, "http://cmand"+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Close = true
	if c.browser != "" {
		request.Header.Set(BrowserHeader, c.browser)
	}
	conn, err := c.dial(ctx)
	if err != nil {
		return nil, fmt.Errorf("cannot contact cmand: %w", err)
	}
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	end := func() { stop(); conn.Close() }
	// A write error counts only if there is no response: cmand may refuse a request before reading all of it.
	unsent := request.Write(conn)
	limit := &io.LimitedReader{R: interruptible{ctx, conn}, N: maxHead}
	response, err := http.ReadResponse(bufio.NewReader(limit), request)
	if err != nil {
		end()
		return nil, fmt.Errorf("cannot contact cmand: %w", cmp.Or(ctx.Err(), unsent, err))
	}
	limit.N = maxAnswer
	return &answer{response.Body, limit, response.Status, end, conn}, nil
}

// interruptible is a connection whose failed reads return the context's error once ctx is done.
type interruptible struct {
	ctx context.Context
	net.Conn
}

func (i interruptible) Read(p []byte) (int, error) {
	n, err := i.Conn.Read(p)
	if err != nil && err != io.EOF && i.ctx.Err() != nil {
		err = i.ctx.Err()
	}
	return n, err
}

// refusal returns the error in a response, or nil after status 200.
func (a *answer) refusal() error {
	if strings.HasPrefix(a.code, "200") {
		return nil
	}
	refusal := new(Refusal)
	if err := json.NewDecoder(a).Decode(refusal); err != nil || refusal.Code == "" {
		return &Refusal{Internal, "cmand returned " + a.code}
	}
	return refusal
}
