package site

import (
	"cmp"
	"encoding/xml"
	"net/url"
	"path"
	"slices"
	"strings"
)

// mayNameFeed reports whether a URL is one at which sites commonly serve an RSS or Atom feed.
func mayNameFeed(u *url.URL) bool {
	name := strings.ToLower(path.Base(u.Path))
	return slices.Contains([]string{"feed", "rss", "rss2", "atom"}, name) || u.Query().Has("feed") ||
		path.Ext(name) == ".rss" || path.Ext(name) == ".atom"
}

// isFeed reports whether the root element of an XML file is that of RSS 2.0, RSS 1.0 or Atom.
func isFeed(root string) bool { return root == "rss" || root == "RDF" || root == "feed" }

// feedItem is an item of RSS, or an entry of Atom.
type feedItem struct {
	Links []struct {
		Text string `xml:",chardata"`
		Href string `xml:"href,attr"`
		Rel  string `xml:"rel,attr"`
	} `xml:"link"`
}

// readFeedItem adds the page of a feed's item to the listing. Feeds date the publication and not
// the last change, so the page has no date.
func readFeedItem(d *xml.Decoder, start xml.StartElement, l *Listing) error {
	var item feedItem
	if err := d.DecodeElement(&item, &start); err != nil {
		return sitemapError("invalid XML")
	}
	for _, link := range item.Links {
		if u := canonicalURL(cmp.Or(link.Href, link.Text)); u != nil && (link.Rel == "" || link.Rel == "alternate") {
			l.add(Page{URL: withoutTracking(u).String()})
			break
		}
	}
	return nil
}
