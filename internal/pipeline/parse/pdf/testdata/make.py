"""Writes the PDFs of this directory with ReportLab: python3 make.py

Then run `go test . -run Golden -update` in the parent directory, and read the differences.
"""

from reportlab import rl_config
from reportlab.lib.pagesizes import A5
from reportlab.lib.styles import getSampleStyleSheet
from reportlab.pdfgen.canvas import Canvas
from reportlab.platypus import Flowable, PageBreak, Paragraph, SimpleDocTemplate, Spacer, Table

rl_config.invariant = 1
STYLES = getSampleStyleSheet()
BOLD = "Helvetica-Bold"


def text(words: str, style: str = "Normal") -> Paragraph:
    return Paragraph(words, STYLES[style])


def margins(page: Canvas, _: object) -> None:
    page.setFont(BOLD, 10)
    page.drawString(40, 570, "Upper Mill Cooperative")
    page.setFont("Helvetica", 9)
    page.drawCentredString(210, 25, f"Page {page.getPageNumber()}")


def write(name: str, story: list[Flowable]) -> None:
    document = SimpleDocTemplate(name, pagesize=A5, leftMargin=30, rightMargin=30)
    document.build(story, onFirstPage=margins, onLaterPages=margins)


def report() -> None:
    """A table of contents, and a statement that continues on the next page."""
    rows = [["", "Year ended June 30", ""], ["", "2025", "2024"], ["Sales:", "", ""]]
    rows += [[f"Flour of grade {n}", f"{1000 + 37 * n:,}", f"({900 + 11 * n})"] for n in range(1, 22)]
    rows += [["Costs:", "", ""], ["Dressing of the stones and\nrepairs of the wheel", "412", "388"], ["Total", "9,120", "8,015"]]
    style = [("SPAN", (1, 0), (2, 0)), ("ALIGN", (1, 1), (-1, -1), "RIGHT"), ("ALIGN", (1, 0), (2, 0), "CENTER"),
             ("FONT", (0, 0), (-1, 1), BOLD), ("LINEBELOW", (1, 1), (-1, 1), 0.5, "black")]
    write("report.pdf", [
        text("Contents", "Heading1"), text("Income statement " + ". " * 30 + "2"), text("Measurements " + "." * 64 + " 3"), PageBreak(),
        text("Income statement", "Heading1"), text("(in thousands of euros)"), Spacer(0, 8), Table(rows, [170, 70, 70], style=style),
        Spacer(0, 20), text("Measurements", "Heading1"),
        text("The mill opened in 2002<super>37</super> and has a floor of 240 m<super>2</super>. A sack holds 2<super>21</super> "
             "grains, of which 10<super>-3</super> are broken, and 14 % H<sub>2</sub>O."),
    ])


def ruled() -> None:
    """Merged and wrapped cells in a grid, and a table of text without rules."""
    rows = [["Silo", "Grain", "Tons", ""], ["", "", "In", "Out"], ["East", "Wheat", "120", "95"], ["", "Rye", "40", "12"],
            ["West", "Oats for the\nriding school", "18", "18"]]
    style = [("GRID", (0, 0), (-1, -1), 0.5, "black"), ("VALIGN", (0, 0), (-1, -1), "MIDDLE"),
             ("SPAN", (0, 0), (0, 1)), ("SPAN", (1, 0), (1, 1)), ("SPAN", (2, 0), (3, 0)), ("SPAN", (0, 2), (0, 3))]
    duties = [["Task", "Who", "When"], ["Grease the gears", "The miller or\nan apprentice", "Mondays"], ["Clear the race", "Everybody", "After storms"]]
    write("ruled.pdf", [text("Table 1: Stock"), Spacer(0, 6), Table(rows, [60, 100, 50, 50], style=style), Spacer(0, 20),
                        text("The members agreed on the following duties at their meeting in the spring."), Spacer(0, 10),
                        Table(duties, [110, 110, 90], style=[("VALIGN", (0, 0), (-1, -1), "TOP")])])


def backwards() -> None:
    """Two columns drawn from the right, then a table drawn by columns, and the titles last."""
    page = Canvas("backwards.pdf", pagesize=A5)
    page.setFont("Helvetica", 9)
    left = ["The wheel is fed by a race that leaves", "the river above the weir and runs along", "the meadow for about half a mile until",
            "it reaches the sluice behind the mill."]
    right = ["From there the water falls on the wheel,", "which turns the upper stone through two", "pairs of wooden gears that were cut in",
             "the winter after the great flood."]
    for x, lines in ((220, right), (30, left)):
        for i, line in enumerate(lines):
            page.drawString(x, 520 - 11 * i, line)
    for x, cells in ((30, ["Month", "April", "May"]), (130, ["Hours", "210", "188"]), (230, ["Sacks", "640", "590"])):
        for i, cell in enumerate(cells):
            page.drawString(x, 410 - 14 * i, cell)
    page.setFont(BOLD, 14)
    page.drawString(30, 435, "Output")
    page.drawString(30, 550, "Water")
    page.save()


report()
ruled()
backwards()
