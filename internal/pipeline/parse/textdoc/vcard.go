package textdoc

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

func contactName(c *component) string {
	n := append(c.get("N").fields(), "", "", "", "") // family, given, middle, prefix, suffix
	return cmp.Or(c.get("FN").text(), joinFilled([]string{n[3], n[1], n[2], n[0], n[4]}, " "),
		joinFilled(c.get("ORG").fields(), ", "), "Unnamed contact")
}

// contactLines lists the details of a contact, without photos, keys and identifiers.
func contactLines(c *component) (lines labeledLines) {
	labels := map[string]string{
		"NICKNAME":    "Nickname",
		"ORG":         "Organization",
		"TITLE":       "Title",
		"ROLE":        "Role",
		"TEL":         "Phone",
		"EMAIL":       "Email",
		"ADR":         "Address",
		"URL":         "Website",
		"IMPP":        "Chat",
		"BDAY":        "Birthday",
		"ANNIVERSARY": "Anniversary",
		"CATEGORIES":  "Categories",
	}
	for _, p := range c.properties {
		label, value := labels[p.name], p.text()
		switch p.name {
		case "ORG", "ADR":
			value = strings.ReplaceAll(joinFilled(p.fields(), ", "), "\n", ", ")
		case "TEL":
			value = strings.TrimPrefix(value, "tel:")
		case "BDAY", "ANNIVERSARY":
			if day, err := time.Parse(basicDate, value); err == nil {
				value = day.Format(time.DateOnly)
			}
		}
		uses := slices.DeleteFunc(strings.Split(strings.ToLower(p.params["TYPE"]), ","), func(use string) bool {
			return !slices.Contains([]string{"home", "work", "cell", "fax", "pager"}, use)
		})
		if label != "" && len(uses) > 0 {
			label += " (" + strings.Join(uses, ", ") + ")"
		}
		if label != "" {
			lines.add(label, value)
		}
	}
	return lines
}
