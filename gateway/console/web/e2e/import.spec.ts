import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { strToU8, zipSync } from "fflate";
import { checkAppearance, expect, test } from "./harness";

const relationships = "http://schemas.openxmlformats.org/officeDocument/2006/relationships";
const workbook = {
  "[Content_Types].xml": "<Types/>",
  "xl/workbook.xml": `<workbook xmlns:r="${relationships}"><sheets><sheet name="Days" r:id="a"/></sheets></workbook>`,
  "xl/_rels/workbook.xml.rels": `<Relationships>
    <Relationship Id="a" Type="${relationships}/worksheet" Target="sheet.xml"/>
    <Relationship Id="b" Type="${relationships}/sharedStrings" Target="sharedStrings.xml"/>
    <Relationship Id="c" Type="${relationships}/styles" Target="styles.xml"/></Relationships>`,
  "xl/sharedStrings.xml": "<sst><si><t>id</t></si><si><t>date</t></si></sst>",
  "xl/styles.xml": '<styleSheet><cellXfs><xf/><xf numFmtId="14"/></cellXfs></styleSheet>',
  "xl/sheet.xml": `<worksheet><sheetData><row r="2"><c r="B2" t="s"><v>0</v></c><c t="s"><v>1</v></c></row>
    <row r="4"><c r="B4"><v>7</v></c><c s="1"><v>46447</v></c></row></sheetData></worksheet>`,
};

test("N5: a table is imported as records, or added whole @long", async ({ page, open, admin }) => {
  const dialog = page.getByRole("dialog");
  const click = (name: string) => dialog.getByRole("button", { name, exact: true }).click();
  const choose = (name: string, data: string | Uint8Array) =>
    page.locator("input[type=file][multiple]").setInputFiles({ name, mimeType: "", buffer: Buffer.from(data) });
  const stored = async (id: string) =>
    (await admin.call("DocumentService/GetDocument", { name: `knowledgeBases/shop/documents/${id}` })).document;
  async function importAs(outcome: RegExp): Promise<void> {
    await click("Import");
    await expect(dialog).toContainText(outcome);
    await click("Done");
  }
  await admin.kb("shop");
  await open("/kbs/shop/documents");

  await choose("stock.csv", 'id;name;description;tons;zip\na/b;Rye;"Dark;\nsour";7;01234\n;Oats;Mild;1;90210\n');
  await expect(dialog).toContainText("Fields for filters: description, id, name, tons (number), zip");
  await checkAppearance(page, "import");
  await importAs(/1 created, 1 failed.*line 4: the record has no id/);
  expect(await stored("a-b-c14cddc033f64b9d")).toMatchObject({
    displayName: "Rye",
    batch: "stock.csv",
    typedMetadata: { tons: { number: 7 }, zip: { text: "01234" } },
  });

  await choose("tickets.jsonl", '{"id": 1234567890123456789, "text": "VPN", "by": {"team": "ops"}}\n{"text": "b"}\n{');
  await importAs(/1 created, 2 failed.*line 2: the record has no id.*line 3: /s);
  expect((await stored("1234567890123456789")).metadata).toEqual({
    id: "1234567890123456789",
    text: "VPN",
    "by.team": "ops",
  });

  await choose(
    "days.xlsx",
    zipSync(Object.fromEntries(Object.entries(workbook).map(([name, xml]) => [name, strToU8(xml)]))),
  );
  await importAs(/1 created/);
  await expect.poll(async () => (await stored("7")).documentTime).toBe("2027-03-01T00:00:00Z");

  await choose("staff.csv", "id,title,team\n7,Miller,north\n");
  await expect(dialog).toContainText("would overwrite 1 document of the batch days.xlsx");
  await expect(dialog.getByRole("button", { name: "Import", exact: true })).toBeDisabled();
  await dialog.getByLabel("Id prefix").fill("staff-");
  await importAs(/1 created/);
  expect((await stored("staff-7")).displayName).toBe("Miller");

  await choose("whole.csv", "a,b\n1,2\n");
  await dialog.getByLabel("One document for the whole file").check();
  await click("Add");
  await expect(page.getByRole("link", { name: "whole.csv" })).toBeVisible();
});

const tables = {
  "us.csv": `id,price,off,net,zip,day
a,$9.50,15%,(80.00),01234,3/25/26
b,"$1,250.00",5%,12.5,90210,4/1/26
c,Call us,9%,3,10001,4/2/26`,
  "de.csv": `Preisliste

id;price;off;net;zip;day
x;9,50 €;15 %;-80,00;01234;25.03.2026
y;1.250,00 €;5 %;12,5;90210;01.04.2026`,
};

test("L7, L8: the console, the CLI, the API and SQL give a file the same types", async ({ page, open, server }) => {
  const dev = server.caller("dev");
  const routes = ["types-console", "types-cli", "types-api"];
  for (const kb of routes) {
    await dev.kb(kb);
  }
  await dev.kb("types-file", tables);
  await open("/kbs/types-console/documents", { tenant: dev });

  for (const [name, text] of Object.entries(tables)) {
    const file = join(server.data, name);
    writeFileSync(file, text);
    await server.cli("doc", "import", "types-cli", file);

    await page.locator("input[type=file][multiple]").setInputFiles(file);
    for (const button of ["Import", "Done"]) {
      await page.getByRole("dialog").getByRole("button", { name: button, exact: true }).click();
    }

    // The request of a stream has an envelope with its length.
    const request = JSON.stringify({ parent: "types-api", fileName: name, data: Buffer.from(text).toString("base64") });
    const body = Buffer.concat([Buffer.alloc(5), Buffer.from(request)]);
    body.writeUInt32BE(request.length, 1);
    const headers = { Authorization: `Bearer ${dev.token}`, "Content-Type": "application/connect+json" };
    const response = await fetch(`${server.url}/granary.v1.DocumentService/ImportRecords`, {
      method: "POST",
      headers,
      body,
    });
    expect(await response.text()).not.toContain('"error"');
  }

  for (const kb of routes) {
    await dev.processed(kb);
    for (const id of ["a", "x"]) {
      const { document } = await dev.call("DocumentService/GetDocument", {
        name: `knowledgeBases/${kb}/documents/${id}`,
      });
      expect(document.typedMetadata, kb).toMatchObject({
        price: { number: 9.5 },
        off: { text: id === "a" ? "15%" : "15 %" },
        net: { number: -80 },
        zip: { text: "01234" },
        day: { time: "2026-03-25T00:00:00Z" },
      });
    }
  }
  for (const knowledgeBase of [...routes, "types-file"]) {
    for (const name of Object.keys(tables)) {
      const sql = `SELECT SUM(price), MAX(off), MIN(net), MIN(zip), MIN(day) FROM "${name}"`;
      const { rows } = await dev.call("SearchService/QueryTables", { knowledgeBase, sql });
      expect(rows[0].cells, knowledgeBase).toEqual(["1259.5", "15", "-80", "01234", "2026-03-25"]);
    }
  }
});
