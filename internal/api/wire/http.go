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

// maxHead bounds the lines before the body of an answer, in bytes.
const maxHead = 64 << 10

// answer is cmand's answer to one request; it ends with its connection.
type answer struct {
	io.Reader // the body
	limit     *io.LimitedReader
	code      string // and its words
	close     func()
}

// send sends one request and reads the head of the answer. It speaks HTTP/1.0 (RFC 1945):
// then the body is all that follows, in one piece. When ctx ends, so does reading.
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
	_, unsent := conn.Write(append([]byte(head+"\r\n"), body...)) // cmand may refuse before it has read all
	limit := &io.LimitedReader{R: interruptible{ctx, conn}, N: maxHead}
	r := bufio.NewReader(limit)
	code, err := readHead(r)
	if err != nil {
		end()
		return nil, fmt.Errorf("cannot contact cmand: %w", cmp.Or(ctx.Err(), unsent, err))
	}
	limit.N = maxAnswer
	return &answer{r, limit, code, end}, nil
}

// readHead reads the lines before the body, and returns the status code and its words.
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

// noEnd says that an answer which ends here is cut off.
func noEnd(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

// interruptible reads until a context ends, and then says so.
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

// refusal is what an answer says that is none; nil: it is one.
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
