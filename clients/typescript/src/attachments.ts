import type { MessageInitShape } from "@bufbuild/protobuf";
import type { Hit } from "./search.js";
import type { AttachmentSchema } from "./v1.js";

type AttachmentMessage = MessageInitShape<typeof AttachmentSchema>;

interface NamedContent {
  name: string;
  content?: Uint8Array | ArrayBuffer | Blob | string;
  /** Text that needs no extraction, instead of `content`. */
  text?: string;
  /** Default: detected from the content and the name. */
  mediaType?: string;
  /** If the file cannot be used, the answer says so, and the question does not fail. */
  bestEffort?: boolean;
}

/** A file of a question: a File, or a name with its content. */
export type AttachedFile = Blob | NamedContent;

/** The files of each answer's question, which follow-ups send again. They would bloat an answer's JSON. */
const filesOfAnswer = new WeakMap<object, AttachmentMessage[]>();

/** Returns the files of the earlier turns and of a question, for the request that fills `answer`. */
export async function attachmentsFor(
  answer: object,
  files: AttachedFile[],
  history: { question: string; hits?: Hit[] }[],
): Promise<AttachmentMessage[]> {
  const own = await Promise.all(files.map(read));
  filesOfAnswer.set(answer, own);

  const earlier = history.flatMap((turn) => filesOfAnswer.get(turn) ?? []);

  // An answer that was restored from JSON has lost its files. With their names, the server says that it has left them
  // out, and keeps what the history quotes of them from reviewers.
  const names = new Set([...earlier, ...own].map(({ name }) => name));
  for (const hit of history.flatMap((turn) => (filesOfAnswer.has(turn) ? [] : (turn.hits ?? [])))) {
    if (hit.attachment && !names.has(hit.displayName)) {
      names.add(hit.displayName);
      earlier.unshift({ name: hit.displayName });
    }
  }

  return [...earlier.map((file) => ({ ...file, bestEffort: true })), ...own];
}

async function read(file: AttachedFile): Promise<AttachmentMessage> {
  if (file instanceof Blob) {
    return read({ name: (file as Partial<File>).name ?? "", content: file });
  }
  if (file.content === undefined && typeof file.text !== "string") {
    throw new TypeError("an attachment must be a File, or an object with a name and content");
  }

  const { content = "", ...rest } = file;
  const bytes = content instanceof Uint8Array ? content : new Uint8Array(await new Blob([content]).arrayBuffer());
  return { ...rest, content: bytes };
}
