package parse

// officeKind tells which format of Office Open XML an archive has, if any.
func (a *archive) officeKind() kind {
	switch {
	case a.has("word/document.xml"):
		return kindDOCX
	case a.has("ppt/presentation.xml"):
		return kindPPTX
	case a.has("xl/workbook.xml"):
		return kindXLSX
	case a.has("xl/workbook.bin"):
		return kindXLSB
	}
	return kindUnknown
}
