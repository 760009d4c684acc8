package site

import (
	"bufio"
	"compress/gzip"
	"context"
	"encoding/xml"
	"errors"
	"io"
	"net/url"
	"strings"
	"time"

	"golang.org/x/net/html/charset"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/fetch"
)

func isNoSitemap(err error) bool { return pipeline.ReasonOf(err) == ReasonSitemap }

// sitemap reads a sitemap, or an index with all its sitemaps. An unreadable sitemap in an index
// makes the listing partial.
func (c *Crawler) sitemap(ctx context.Context, l *Listing, at *url.URL, depth int) error {
	if l.left == 0 || depth > maxDepth {
		l.markPartial("more than %d sitemaps, or nested sitemap indexes: the rest were skipped", maxSitemaps)
		return nil
	}
	l.left--
	var inner []string
	if err := c.read(ctx, l, at, &inner); err != nil {
		return err
	}
	for _, raw := range inner {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if l.truncated {
			break
		}
		u := canonicalURL(raw) // parseXML has validated it
		if err := c.sitemap(ctx, l, u, depth+1); err != nil {
			l.markPartial("%.200s was skipped: %s", u, messageOf(err))
		}
	}
	return ctx.Err()
}

// messageOf returns the user-facing message of an error.
func messageOf(err error) string {
	if e, ok := errors.AsType[*pipeline.Error](err); ok {
		return e.Message
	}
	return "unknown error"
}

// read parses one sitemap file while it downloads.
func (c *Crawler) read(ctx context.Context, l *Listing, at *url.URL, inner *[]string) error {
	r, w := io.Pipe()
	fetched := make(chan error, 1)
	go func() {
		_, err := c.get(ctx, at, l.robots.delay, fetch.Validators{}, w)
		_ = w.CloseWithError(err) // nil: the end
		fetched <- err
	}()
	err := parse(r, l, inner)
	_ = r.CloseWithError(errFull)
	if failed := <-fetched; failed != nil && !errors.Is(failed, errFull) {
		return failed
	}
	return err
}

// parse reads a sitemap in any of its forms: XML, an index of others, or one address a
// line; each may be compressed.
func parse(r io.Reader, l *Listing, inner *[]string) error {
	in := bufio.NewReader(r)
	if magic, _ := in.Peek(2); string(magic) == "\x1f\x8b" {
		unpacked, err := gzip.NewReader(in)
		if err != nil {
			return sitemapError("invalid gzip data")
		}
		in = bufio.NewReader(unpacked)
	}
	body := &io.LimitedReader{R: in, N: maxSitemap}
	start, _ := in.Peek(512)
	var err error
	if text := strings.TrimSpace(strings.TrimPrefix(string(start), "\xEF\xBB\xBF")); strings.HasPrefix(text, "<") {
		err = parseXML(body, l, inner)
	} else {
		err = parseLines(body, l)
	}
	if body.N == 0 {
		l.markPartial("a sitemap is larger than %d MiB: the rest was skipped", maxSitemap>>20)
		return nil
	}
	return err
}

func sitemapError(what string) error {
	return &pipeline.Error{Stage: "list", Reason: ReasonSitemap, Message: "the sitemap cannot be read: " + what}
}

// errOtherFile is the cause of an error for a file that is no sitemap at all, such as a "not found" page.
var errOtherFile = errors.New("site: not a sitemap")

func otherFileError(what string) error {
	return &pipeline.Error{
		Stage:   "list",
		Reason:  ReasonSitemap,
		Message: "the sitemap cannot be read: " + what,
		Err:     errOtherFile,
	}
}

// parseLines reads one URL per line. The format has no end marker, so other text or an unterminated last
// line is taken as a sign of truncation.
func parseLines(r io.Reader, l *Listing) error {
	lines := bufio.NewScanner(r)
	var found, damaged bool
	lines.Split(func(data []byte, atEOF bool) (int, []byte, error) {
		n, line, err := bufio.ScanLines(data, atEOF)
		damaged = damaged || len(line) > 0 && data[n-1] != '\n'
		return n, line, err
	})
	for lines.Scan() {
		line := strings.TrimSpace(strings.TrimPrefix(lines.Text(), "\xEF\xBB\xBF"))
		if u := canonicalURL(line); u != nil {
			found = true
			l.add(Page{URL: u.String()})
		} else if line != "" && line[0] != '#' {
			damaged = true
		}
	}
	switch {
	case lines.Err() != nil && (found || !errors.Is(lines.Err(), bufio.ErrTooLong)):
		return sitemapError("it is truncated or corrupt")
	case !found:
		return otherFileError("it lists no URLs")
	case damaged:
		l.markPartial("a text sitemap may be truncated: a line is not a URL, or the last line has no line break")
	}
	return nil
}

// maxEntry limits the bytes of one sitemap entry, which is held in memory.
const maxEntry = 1 << 20

// boundedReader fails once the decoder reads beyond until.
type boundedReader struct {
	r     io.Reader
	n     int64
	until int64
}

// Read implements io.Reader.
func (p *boundedReader) Read(b []byte) (int, error) {
	if p.n > p.until {
		return 0, errFull
	}
	n, err := p.r.Read(b)
	p.n += int64(n)
	return n, err
}

// entry is a page in a sitemap, or a sitemap in an index.
type entry struct {
	Loc     string `xml:"loc"`
	LastMod string `xml:"lastmod"`
}

// parseXML reads a sitemap, a sitemap index or a feed.
func parseXML(r io.Reader, l *Listing, inner *[]string) error {
	pace := &boundedReader{r: r, until: maxEntry}
	d := xml.NewDecoder(pace)
	d.CharsetReader = charset.NewReaderLabel
	root, entries, invalid := "", 0, 0
	for {
		pace.until = d.InputOffset() + maxEntry
		t, err := d.Token()
		if errors.Is(err, io.EOF) && root != "" {
			if !isFeed(root) && (entries == 0 || invalid > 0) {
				l.markPartial("a sitemap is empty or has entries without a valid URL")
			}
			return nil
		}
		if err != nil {
			return sitemapError("invalid XML")
		}
		start, ok := t.(xml.StartElement)
		if !ok {
			continue
		}
		switch name := start.Name.Local; {
		case root == "":
			root = name
			err = l.checkRoot(root)
		case isFeed(root) && (name == "item" || name == "entry"):
			err = readFeedItem(d, start, l)
		case !isFeed(root) && (name == "url" || name == "sitemap"):
			var valid bool
			entries++
			if valid, err = readEntry(d, start, l, inner); !valid {
				invalid++
			}
		}
		if err != nil {
			return err
		}
	}
}

// checkRoot accepts the root element of a sitemap, a sitemap index or a feed.
func (l *Listing) checkRoot(root string) error {
	switch {
	case isFeed(root):
		l.markPartial("a feed lists only recent pages, so older ones are kept until they are not found")
		if l.named { // a feed's own path says nothing about that of its pages
			l.scope.folder = "/"
		}
	case root != "urlset" && root != "sitemapindex":
		return otherFileError("the file is not a sitemap or a feed")
	}
	return nil
}

// readEntry adds a page to the listing, or a sitemap to inner, if it has a valid URL.
func readEntry(d *xml.Decoder, start xml.StartElement, l *Listing, inner *[]string) (valid bool, err error) {
	var e entry
	if err := d.DecodeElement(&e, &start); err != nil {
		return false, sitemapError("invalid XML")
	}
	switch {
	case canonicalURL(e.Loc) == nil:
		return false, nil
	case start.Name.Local == "url":
		l.add(Page{URL: e.Loc, Changed: parseLastMod(e.LastMod)})
	case len(*inner) < maxSitemaps+1:
		*inner = append(*inner, e.Loc)
	}
	return true, nil
}

// parseLastMod returns the end of the period that a W3C date denotes; a day ends at midnight.
func parseLastMod(text string) time.Time {
	text = strings.TrimSpace(text)
	for _, form := range []struct {
		layout string
		years  int
		months int
		days   int
	}{
		{time.RFC3339, 0, 0, 0}, {"2006-01-02T15:04Z07:00", 0, 0, 0}, {"2006-01-02", 0, 0, 1}, {"2006-01", 0, 1, 0}, {"2006", 1, 0, 0},
	} {
		if t, err := time.Parse(form.layout, text); err == nil {
			return t.AddDate(form.years, form.months, form.days)
		}
	}
	return time.Time{}
}
