// Package pdf reads PDFs and images, and has their scanned pages recognized.
package pdf
