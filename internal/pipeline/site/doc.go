// Package site finds the pages of a web site by its sitemaps or else by links, and
// fetches them the way its owner asks for.
//
// Authority: none. What it lists is what the site says of itself.
//
// Invariants:
//   - every byte comes through the [Fetcher] it was given, robots.txt and
//     sitemaps too, so that its guard against private addresses holds for all;
//   - a page is on the host and below the folder of the address that was given;
//   - what robots.txt forbids to "granary" is not fetched, and its Crawl-delay is
//     kept up to [MaxDelay];
//   - at most [PerHost] requests to one host are under way at a time, whoever asks.
package site
