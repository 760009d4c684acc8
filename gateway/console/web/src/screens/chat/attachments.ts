import type { MessageInitShape } from "@bufbuild/protobuf";
import type { AttachmentSchema } from "@v1/ask_pb";

type Attachment = MessageInitShape<typeof AttachmentSchema>;

/** The limits of the API for one question. */
const maxFiles = 20;
const maxMebibytes = 20;

/** What the server asks for files without words. A turn shows it, and can be regenerated with it. */
export const fileQuestion = "What should I know about this attachment?";

function fit(files: File[]): boolean {
  const bytes = files.reduce((sum, { size }) => sum + size, 0);
  return files.length <= maxFiles && bytes <= maxMebibytes * 2 ** 20;
}

/** Adds as many files as a question can have, and explains why the others were refused. */
export function withFiles(chosen: File[], added: File[]): { files: File[]; problem: string } {
  let files = chosen;
  const refused: string[] = [];
  for (const file of added) {
    const isSame = (other: File): boolean =>
      other.name === file.name && other.size === file.size && other.lastModified === file.lastModified;
    const more = [...files.filter((other) => !isSame(other)), file];
    if (fit(more)) files = more;
    else refused.push(`“${file.name}”`);
  }

  const limits = `A question can have up to ${maxFiles} files with ${maxMebibytes} MiB in all.`;
  return { files, problem: refused.length > 0 ? `Not attached: ${refused.join(", ")}. ${limits}` : "" };
}

/** A browser can no longer read a file that has changed on disk, so each is read once. */
const contents = new WeakMap<File, Uint8Array>();

/** A file that is gone has no content, so that the answer names it as left out. */
async function read(file: File): Promise<Uint8Array> {
  const content = contents.get(file) ?? new Uint8Array(await file.arrayBuffer().catch(() => new ArrayBuffer(0)));
  contents.set(file, content);
  return content;
}

/** Returns the attachments of a request. `earlier` has the files of the turns that the server has not saved. */
export async function attachmentsOf(own: File[], earlier: File[]): Promise<Attachment[]> {
  const attachments: Attachment[] = [];
  for (const file of own) {
    attachments.push({ name: file.name, content: await read(file), bestEffort: true, current: true });
  }

  // A file beyond the limits is sent without its content, so that the answer names it as left out.
  const sent = [...own];
  for (const file of [...earlier].reverse()) {
    const content = fit([...sent, file]) ? await read(file) : undefined;
    if (content) sent.push(file);
    attachments.unshift({ name: file.name, content, bestEffort: true });
  }
  return attachments;
}
