package kb

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/settings"
)

// MaxTableDeclarations limits the declarations of a knowledge base, which each of its snapshots contains.
const MaxTableDeclarations = 500

// TableDeclaration says how to read a table. That of a file belongs to its document: it follows new versions and
// names, is hidden with it, and is erased with it. Any other is a setting for the tables with a name.
type TableDeclaration struct {
	Document string               `json:"id,omitempty"`
	Name     string               `json:"name,omitempty"` // only without a document
	Layout   settings.TableLayout `json:"layout,omitzero"`
}

func (d TableDeclaration) hasSameTable(other TableDeclaration) bool {
	return d.Document == other.Document && strings.EqualFold(d.Name, other.Name) &&
		strings.EqualFold(d.Layout.Sheet, other.Layout.Sheet)
}

// TableDeclared replaces the declaration for a name. An empty layout removes it.
type TableDeclared TableDeclaration

// Type implements [Event].
func (*TableDeclared) Type() string { return "table.declared" }

// DocumentTableDeclared is [TableDeclared] for a sheet of a document.
type DocumentTableDeclared TableDeclaration

// Type implements [Event].
func (*DocumentTableDeclared) Type() string { return "document.table_declared" }

// Tables is the part of a [KB] that has the declarations and readings of tables.
type Tables struct {
	declarations []TableDeclaration // replaced by each change, so that readers can keep it
	readings     []TableRead        // likewise; the oldest first
}

// Declarations returns all declarations, the oldest first, whoever is reading. The result is read-only.
func (t *Tables) Declarations() []TableDeclaration { return t.declarations }

func (t *Tables) apply(d TableDeclaration) {
	t.remove(d.hasSameTable)
	if !d.Layout.IsEmpty() {
		t.declarations = append(slices.Clip(t.declarations), d)
	}
}

func (t *Tables) remove(matches func(TableDeclaration) bool) {
	if slices.ContainsFunc(t.declarations, matches) {
		t.declarations = slices.DeleteFunc(slices.Clone(t.declarations), matches)
	}
}

func (t *Tables) isChangedBy(d TableDeclaration) bool {
	at := slices.IndexFunc(t.declarations, d.hasSameTable)
	if at < 0 {
		return !d.Layout.IsEmpty()
	}
	return !reflect.DeepEqual(t.declarations[at], d)
}

// DeclareTable decides the declaration of the table with a name. document is its file, if it has one.
func (k *KB) DeclareTable(name, document string, layout settings.TableLayout) (events []Event, _ error) {
	if err := k.Exists(); err != nil {
		return nil, err
	}
	if err := layout.Check(); err != nil {
		return nil, apierror.InvalidField("declaration", "is invalid: "+err.Error())
	}

	// Even that of a visible file applies to imports of the same name, whose records may be hidden.
	if k.Access.IsRestricted() && !k.Importing() {
		return nil, AllDocumentsError("this knowledge base uses access rules, and a declaration can affect any record")
	}

	byName, after := TableDeclaration{Name: name, Layout: layout}, k.Tables
	if document != "" {
		if _, err := k.Find(document); err != nil {
			return nil, err
		}
		if own := (TableDeclaration{Document: document, Layout: layout}); after.isChangedBy(own) {
			after.apply(own)
			events = append(events, new(DocumentTableDeclared(own)))
		}

		// The file's declaration takes the place of one that was made before the file was added.
		byName.Layout = settings.TableLayout{}
	}

	if after.isChangedBy(byName) {
		after.apply(byName)
		events = append(events, new(TableDeclared(byName)))
	}

	if len(after.declarations) > MaxTableDeclarations {
		return nil, apierror.InvalidField("declaration",
			fmt.Sprintf("exceeds the limit of %d in a knowledge base; remove one first", MaxTableDeclarations))
	}
	return events, nil
}
