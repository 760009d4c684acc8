"""Writes the golden files. Needs python-docx, openpyxl, python-pptx and LibreOffice; run it in this directory.

Then run `go test .. -update`, and review the changes to the .golden files.
"""

import csv
import datetime
import io
import os
import subprocess
import zipfile
from email.message import EmailMessage

import docx
import openpyxl
import pptx
from openpyxl.cell.rich_text import CellRichText, TextBlock
from openpyxl.cell.text import InlineFont
from openpyxl.styles import Font
from pptx.util import Inches

STATEMENT = [
    ["", "Year ended 30 June", "", "", ""],
    ["", "2025", "", "2024", ""],
    ["Flour sales", "$", "1,840", "$", "1,615"],
    ["Repairs", "", "(212)", "", "(98)"],
    ["Net result", "$", "1,628", "$", "1,517"],
]
STOCK = [["Item", "Delivered", "Sacks"], ["Rye, dark", datetime.date(2025, 3, 4), 12], ["Spelt", datetime.date(2025, 4, 9), 7.5]]


def slim(name: str) -> None:
    """Drops the parts of a template that hold no text."""
    with zipfile.ZipFile(name) as source:
        parts = {n: source.read(n) for n in source.namelist() if not any(s in n for s in ("thumbnail", "WithEffects", "printer"))}
    with zipfile.ZipFile(name, "w", zipfile.ZIP_DEFLATED) as out:
        for part, data in parts.items():
            out.writestr(part, data)


def word() -> None:
    d = docx.Document()
    d.add_heading("Annual report of the mill", 1)
    p = d.add_paragraph("A sack now costs ")
    p.add_run("90").font.strike = True
    p.add_run("70 euros. The stones have turned 10")
    p.add_run("8").font.superscript = True
    p.add_run(" times since 2002.")
    p.add_run("37").font.superscript = True
    d.add_paragraph("Dress the stones", style="List Number")
    d.add_paragraph("Oil the wheel", style="List Number")
    d.add_heading("Results", 2)
    d.add_paragraph("(in thousands)")
    t = d.add_table(len(STATEMENT), 5)
    for r, first, last in [(0, 1, 4), (1, 1, 2), (1, 3, 4)]:
        t.cell(r, first).merge(t.cell(r, last))
    for r, row in enumerate(STATEMENT):
        for c, text in enumerate(row):
            if text:
                t.cell(r, c).text = text
    d.save("report.docx")
    slim("report.docx")


def sheet() -> None:
    book = openpyxl.Workbook()
    s = book.active
    s.title = "Stock"
    s.append(["Deliveries to the mill"])
    for row in STOCK:
        s.append(row)
    s.append([CellRichText(TextBlock(InlineFont(strike=True), "Oats"), "Barley"), datetime.date(2025, 5, 2), 3])
    s.append([CellRichText("Emmer ", TextBlock(InlineFont(strike=False), "or einkorn")), datetime.date(2025, 6, 1), 9])
    s["A6"].font = s["C6"].font = Font(strike=True)
    s.append(["Grains", datetime.date(2025, 7, 1), CellRichText("10", TextBlock(InlineFont(vertAlign="superscript"), "6"))])
    s = book.create_sheet("Output")
    for row in [["Tonnes ground"], ["Grain", "2024", None, "2025", None], [None, "Plan", "Actual", "Plan", "Actual"], ["Rye", 40, 38, 42, 45], ["Spelt", 9, 11, 12, 12]]:
        s.append(row)
    for cells in ["A1:E1", "A2:A3", "B2:C2", "D2:E2"]:
        s.merge_cells(cells)
    book.save("stock.xlsx")


def slides() -> None:
    deck = pptx.Presentation()
    slide = deck.slides.add_slide(deck.slide_layouts[1])
    slide.shapes.title.text = "Open day"
    p = slide.placeholders[1].text_frame.paragraphs[0]
    for text, style in [("Doors open at ", {}), ("9", {"strike": "sngStrike"}), ("10", {}), (" for 2", {}), ("5", {"baseline": "30000"}), (" guests", {})]:
        run = p.add_run()
        run.text = text
        run.font._rPr.attrib.update(style)
    slide.notes_slide.notes_text_frame.text = "Mention the new wheel."
    slide = deck.slides.add_slide(deck.slide_layouts[5])
    for layout in [layout for layout in deck.slide_layouts if not layout.used_by_slides]:
        deck.slide_layouts.remove(layout)
    slide.shapes.title.text = "Visitors"
    rows = [["Day", "Adults", "", "Children", ""], ["", "Booked", "Came", "Booked", "Came"], ["Saturday", "80", "74", "30", "33"], ["Sunday", "60", "61", "25", "19"]]
    t = slide.shapes.add_table(4, 5, Inches(1), Inches(2), Inches(8), Inches(3)).table
    for a, b in [((0, 0), (1, 0)), ((0, 1), (0, 2)), ((0, 3), (0, 4))]:
        t.cell(*a).merge(t.cell(*b))
    for r, row in enumerate(rows):
        for c, text in enumerate(row):
            t.cell(r, c).text = text
    deck.save("visit.pptx")
    slim("visit.pptx")


def table_and_mail() -> None:
    text = io.StringIO()
    csv.writer(text, delimiter=";").writerows(STOCK)
    with open("stock.csv", "w", encoding="utf-8-sig", newline="") as f:
        f.write(text.getvalue())
    m = EmailMessage()
    m["From"], m["To"], m["Subject"] = "Mühle <mill@example.com>", "bakery@example.com", "Prices for März"
    m["Date"] = "Tue, 04 Mar 2025 09:30:00 +0100"
    m.set_content("<p>Rye costs <s>14</s>12 € a sack.</p><ul><li>Order by Friday</li></ul>", subtype="html", cte="quoted-printable")
    m.add_attachment(text.getvalue(), subtype="csv", filename="stock.csv")
    m.set_boundary("boundary")
    with open("prices.eml", "wb") as f:
        f.write(m.as_bytes())


def convert(source: str, *extensions: str) -> None:
    for extension in extensions:
        subprocess.run(["soffice", "--headless", "--convert-to", extension, source], check=True)


word()
sheet()
slides()
convert("report.docx", "odt", "doc", "rtf", "html", "epub", "pdf")
os.replace("report.pdf", "../../pdf/testdata/writer.pdf")
convert("stock.xlsx", "ods", "xls")
convert("visit.pptx", "odp", "ppt")
table_and_mail()
