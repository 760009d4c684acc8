package core

import "testing"

func TestCaptionsAreToldFromSentences_K8(t *testing.T) {
	captions := []string{
		"Figure 3: The pump",
		"FIG. 2A",
		"Figure A-4. Wiring",
		"Figure IV Results",
		"**Figure 1.** Silo",
		"Abb. 2.1: Mühle",
		"Figura 5 – Molino",
		"Рисунок 2 — Схема",
		"Rys. 7. Młyn",
		"3. ábra: Malom",
		"图3 系统结构",
		"図 1-2 構成",
		"그림 4. 구조",
		"شكل ٣: المطحنة",
		"Şekil 2. Değirmen",
	}
	for _, text := range captions {
		if !IsFigureCaption(text) {
			t.Errorf("%q is a caption", text)
		}
	}

	others := []string{
		"Figure 3 shows the pump.", "Figures are rounded.", "Table 2: Prices", "Map 2024", "See Figure 3.", "图3所示的结构",
		"図1に示す", "Abbildung 2 zeigt die Mühle.", "Figure 2, however, differs.", "Picture Viewer", "",
	}
	for _, text := range others {
		if IsFigureCaption(text) {
			t.Errorf("%q is no caption", text)
		}
	}
}
