// Package pdf extracts the text of PDFs and images. It runs OCR on scanned pages.
package pdf
