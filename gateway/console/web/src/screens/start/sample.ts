import type { Document } from "@v1/document_pb";
import type { PickedFile } from "../documents/filePicker";
import text from "./sample.md?raw";

const path = "field-station-handbook.md";

export const sample: PickedFile = { path, file: new File([text], path) };

/** These demonstrate a paraphrase, an exact code, and a query in another language. */
export const sampleQuestions = [
  "Do I get a refund if I cancel?",
  "What do I do when the electricity is gone?",
  "What is error E-47?",
  "¿Cuánto cuesta una noche?",
];

export function isSample(document: Document): boolean {
  return document.displayName === path;
}
