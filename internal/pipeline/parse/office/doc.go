// Package office reads Word, Excel and PowerPoint files in their XML and binary formats, OpenDocument, and RTF.
package office
