// Package site discovers the pages of a website from its sitemaps, or else by following links, and
// fetches them politely. A listing is only what the site reports about itself.
//
// Invariants:
//
//   - All requests, including those for robots.txt and sitemaps, go through the given [Fetcher],
//     so its SSRF protection always applies.
//   - Every page is on the host and under the path of the given URL.
//   - A listing is partial unless every sitemap that it relies on was read to its end.
//   - Pages that robots.txt disallows for "granary" are not fetched, and its Crawl-delay is
//     honored up to [MaxDelay].
//   - At most [PerHost] requests to one host are in flight, across all callers.
package site
