package evidence

import (
	"testing"
)

func TestL9_AQuestionForAListIsRecognized(t *testing.T) {
	for question, want := range map[string]bool{
		"Which teams use Go?":                  true,
		"Hi, which of our offices have a gym?": true,
		"What benefits do we offer?":           true,
		"List the suppliers in Spain":          true,
		"What does each department spend?":     true,
		"Who is the head of each depot?":       true,

		"What does the policy say?":  false,
		"What happens if I am late?": false,
		"What is the address?":       false,
		"Which process is used?":     false,
		"Which steps follow?":        false,
		"How do I drain the boiler?": false,
	} {
		if asksAcross(question) != want {
			t.Errorf("%s: want %v", question, want)
		}
	}
}
