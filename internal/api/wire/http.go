package wire

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
)

// maxHead is the maximum size of a response's status line and headers, in bytes.
const maxHead = 64 << 10

// answer is cmand's HTTP response to one request. Its body ends when the connection closes.
type answer struct {
	io.Reader // the body
	limit     *io.LimitedReader
	code      string // status code and reason phrase, such as "200 OK"
	close     func()
	conn      net.Conn
}

// send sends one request and reads the response headers. It uses HTTP/1.0 (RFC 1945), so the body is
// never chunked and extends to the end of the connection. Canceling ctx interrupts reads.
func (c *Client) send(ctx context.Context, method, path string, body []byte) (*answer, error) {
	conn, err := c.dial(ctx)
	if err != nil {
		return nil, fmt.Errorf("cannot contact cmand: %w", err)
	}
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	end := func() { stop(); conn.Close() }
	head := fmt.Sprintf("%s %s HTTP/1.0\r\nHost: cmand\r\nContent-Length: %d\r\n", method, path, len(body))
	if c.browser != "" {
		head += BrowserHeader + ": " + c.browser + "\r\n"
	}
	// A write error counts only if there is no response: cmand may refuse a request before reading all of it.
	_, unsent := conn.Write(append([]byte(head+"\r\n"), body...))
	limit := &io.LimitedReader{R: interruptible{ctx, conn}, N: maxHead}
	r := bufio.NewReader(limit)
	code, err := readHead(r)
	if err != nil {
		end()
		return nil, fmt.Errorf("cannot contact cmand: %w", cmp.Or(ctx.Err(), unsent, err))
	}
	limit.N = maxAnswer
	return &answer{r, limit, code, end, conn}, nil
}

// readHead reads the status line and headers, and returns the status code with its reason phrase.
func readHead(r *bufio.Reader) (string, error) {
	first, err := r.ReadString('\n')
	if err != nil {
		return "", noEnd(err)
	}
	version, code, ok := strings.Cut(strings.TrimSpace(first), " ")
	if _, err := strconv.Atoi(code[:min(3, len(code))]); !ok || err != nil || !strings.HasPrefix(version, "HTTP/1.") {
		return "", fmt.Errorf("invalid response beginning with %.40q", first)
	}
	for {
		line, err := r.ReadSlice('\n')
		if err != nil {
			return "", noEnd(err)
		}
		if len(line) <= 2 {
			return code, nil
		}
	}
}

// noEnd converts io.EOF to io.ErrUnexpectedEOF, for places where EOF means a truncated response.
func noEnd(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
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
