package pdf

import (
	"fmt"
	"testing"
)

func TestBookingsStayWholeInAnyDrawingOrder_K9(t *testing.T) {
	dates := pdfAt("F1", 5, 370, "DATE")
	payees := pdfStack(130, 370, 28, "PAYEE", "OLD BALANCE")
	amounts := pdfAt("F1", 340, 370, "AMOUNT") + pdfAt("F1", 355, 342, "80.00")

	var towns string
	var bookings []string
	for i := range 12 {
		y := 330 - 12*i
		date, payee, amount := fmt.Sprintf("%d/09", 10+i), fmt.Sprintf("FERRY %c", 'A'+i), fmt.Sprintf("%d.40", 11+7*i)

		dates += pdfAt("F1", 10, y, date)
		payees += pdfAt("F1", 130, y, payee)
		towns += pdfAt("F1", 240, y, "OSLO") + pdfAt("F1", 295, y, "NO")
		amounts += pdfAt("F1", 355, y, amount)
		bookings = append(bookings, date+" "+payee+" OSLO NO "+amount)
	}

	for _, page := range []string{dates + payees + towns + amounts, amounts + towns + dates + payees} {
		wantCount(t, flatText(t, page), 1, bookings...)
	}
}

func TestAnAddressBesideAmountsIsNoBooking_K9(t *testing.T) {
	page := pdfStack(20, 340, 12, "Ida Berg", "12 Mill Lane", "Oslo 0150") +
		pdfStack(220, 340, 12, "Old balance:", "Payments:", "New balance:") +
		pdfStack(340, 340, 12, "80.00", "30.00", "50.00")
	wantCount(t, flatText(t, page), 1, "Ida Berg 12 Mill Lane Oslo 0150", "Payments: 30.00")
}
