package pdf

import "testing"

func TestBookingsStayWholeInAnyDrawingOrder_K9(t *testing.T) {
	dates := pdfStack(20, 340, 12, "02/09", "05/09", "09/09", "12/09", "17/09", "23/09")
	amounts := pdfStack(350, 340, 12, "12.40", "17.80", "24.00", "31.15", "18.80", "19.00")
	payees := pdfStack(90, 340, 12,
		"LINDEN DAIRY FARM SHOP OSLO NO",
		"FJORD FERRY DAY TICKET MOSS NO",
		"HILLTOP CAR AND VAN HIRE OSLO NO",
		"PAPER AND INK STORE HAMAR NO",
		"OLD MILL BREAD HOUSE MOSS NO",
		"CORNER WASH AND DRY OSLO NO",
	)

	for _, page := range []string{dates + payees + amounts, amounts + dates + payees, payees + amounts + dates} {
		wantCount(t, flatText(t, page), 1,
			"02/09 LINDEN DAIRY FARM SHOP OSLO NO 12.40", "23/09 CORNER WASH AND DRY OSLO NO 19.00")
	}
}

func TestAnAddressBesideAmountsIsNoBooking_K9(t *testing.T) {
	page := pdfStack(20, 340, 12, "Ida Berg", "12 Mill Lane", "Oslo 0150") +
		pdfStack(220, 340, 12, "Old balance:", "Payments:", "New balance:") +
		pdfStack(340, 340, 12, "80.00", "30.00", "50.00")
	wantCount(t, flatText(t, page), 1, "Ida Berg 12 Mill Lane Oslo 0150", "Payments: 30.00")
}
