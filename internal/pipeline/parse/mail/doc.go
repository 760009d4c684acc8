// Package mail reads emails, mailboxes, Outlook messages and MHTML, with their attachments.
package mail
