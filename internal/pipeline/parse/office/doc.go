// Package office reads Word, Excel, PowerPoint, OpenDocument and RTF files, old and new.
package office
