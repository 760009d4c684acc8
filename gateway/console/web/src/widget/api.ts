import type { Matched } from "../text/marks";
import type { Source } from "../text/passage";
import type { TimeRange } from "../text/time";

// The widget speaks Connect's JSON with fetch alone. The generated client would take most of its size budget.

/** The fields of a Hit that the widget reads. JSON omits defaults, and has 64-bit numbers as strings. */
export interface Hit extends Source, Matched {
  version?: string;
  chunk?: number;
  start?: string;
  end?: string;
  page?: number;
  mediaType?: string;
  sourceUrl?: string;
  verified?: boolean;
  origin?: string;
  score?: number;
  parts?: { popularity?: number };
  figure?: { id: string; descriptionStart?: number };
  time?: TimeRange;
  sections?: { start?: number; bodyStart?: number; anchor?: string }[];
}

/** What WhoAmI says of a token. */
export interface Identity {
  tenant: string;
  subject: string;
  expireTime?: string;
  answersConfigured?: boolean;
  scope?: { knowledgeBases: string[]; research?: boolean };
}

export class ApiError extends Error {
  constructor(
    /** A Connect code, such as not_found. */
    readonly code: string,
    message = code,
    /** The stable reason, such as CHAT_BUDGET_LIMIT. */
    readonly reason = "",
  ) {
    super(message);
  }
}

interface WireError {
  code?: string;
  message?: string;
  details?: { debug?: { reason?: string } }[];
}

function errorOf({ code = "unavailable", message, details }: WireError): ApiError {
  return new ApiError(code, message, details?.find(({ debug }) => debug?.reason)?.debug?.reason);
}

export const publicKeyPrefix = "grnp_";

interface Grant {
  token: string;
  identity: Identity;
  renewAt: number;
}

const endOfStream = 2;
/** A stream ends with its token, so a token is renewed this long before it expires, or halfway if it is short-lived. */
const marginMs = 120_000;

/** Calls Granary with a token that it fetches on first use and renews when needed. */
export class Api {
  private grant?: Promise<Grant>;
  private user?: string;

  constructor(
    readonly server: string,
    private readonly fetchToken: () => Promise<string>,
    /** Called when a renewed token is another user's. */
    private readonly onUserChange?: () => void,
  ) {}

  async identity(): Promise<Identity> {
    return (await this.current()).identity;
  }

  async call<T>(method: string, request: object, signal?: AbortSignal): Promise<T> {
    for (let retry = true; ; retry = false) {
      const { token } = await this.current();
      signal?.throwIfAborted();
      try {
        return await this.unary<T>(token, method, request, signal);
      } catch (error) {
        this.forgetRejected(error, retry);
      }
    }
  }

  async *stream<T>(method: string, request: object, signal?: AbortSignal): AsyncGenerator<T> {
    for (let retry = true; ; retry = false) {
      const { token } = await this.current();
      try {
        const response = await this.post(token, method, "application/connect+json", envelope(request), signal);
        for await (const message of readMessages<T>(response)) {
          retry = false;
          yield message;
        }
        return;
      } catch (error) {
        this.forgetRejected(error, retry);
      }
    }
  }

  /** Drops a token that the server rejected. It throws the error unless a new token is worth a retry. */
  private forgetRejected(error: unknown, retry: boolean): void {
    const rejected = error instanceof ApiError && error.code === "unauthenticated";
    if (rejected) {
      this.grant = undefined;
    }
    if (!rejected || !retry) {
      throw error;
    }
  }

  /** Concurrent callers share one renewal. */
  private async current(): Promise<Grant> {
    const held = this.grant;
    if (held && (await held).renewAt > Date.now()) {
      return held;
    }
    if (!this.grant || this.grant === held) {
      this.grant = this.renew();
      this.grant.catch(() => {
        this.grant = undefined;
      });
    }
    return this.grant;
  }

  private async renew(): Promise<Grant> {
    const token = await this.fetchToken();
    const identity = await this.unary<Identity>(token, "AccessService/WhoAmI", {});
    const user = `${identity.tenant}/${identity.subject}`;
    if ((this.user ?? user) !== user) {
      this.onUserChange?.();
    }
    this.user = user;
    // If this device's clock says that a valid token has expired, only the server can tell when to renew.
    const left = Date.parse(identity.expireTime ?? "") - Date.now();
    return { token, identity, renewAt: left > 0 ? Date.now() + Math.max(left / 2, left - marginMs) : Infinity };
  }

  private async unary<T>(token: string, method: string, request: object, signal?: AbortSignal): Promise<T> {
    return (await this.post(token, method, "application/json", JSON.stringify(request), signal)).json();
  }

  private async post(
    token: string,
    method: string,
    type: string,
    body: BodyInit,
    signal?: AbortSignal,
  ): Promise<Response> {
    const headers = { Authorization: `Bearer ${token}`, "Content-Type": type, "Connect-Protocol-Version": "1" };
    // The parameter gets a public key past the CORS preflight on any site.
    const url = `${this.server}/granary.v1.${method}${token.startsWith(publicKeyPrefix) ? "?public" : ""}`;
    const response = await fetch(url, { method: "POST", headers, body, signal });
    if (!response.ok) {
      throw errorOf(await response.json().catch(() => ({})));
    }
    return response;
  }
}

/** Frames a message: one byte of flags, four of length, and the JSON. */
function envelope(message: object): Uint8Array<ArrayBuffer> {
  const json = new TextEncoder().encode(JSON.stringify(message));
  const frame = new Uint8Array(5 + json.length);
  new DataView(frame.buffer).setUint32(1, json.length);
  frame.set(json, 5);
  return frame;
}

async function* readMessages<T>(response: Response): AsyncGenerator<T> {
  const reader = (response.body as ReadableStream<Uint8Array>).getReader();
  let received: Uint8Array = new Uint8Array();
  async function read(length: number): Promise<Uint8Array> {
    const bytes = new Uint8Array(length);
    for (let at = 0; at < length; ) {
      if (received.length === 0) {
        const { value } = await reader.read();
        if (!value) throw new ApiError("unavailable", "The response ended early.");
        received = value;
      }
      const part = received.subarray(0, length - at);
      bytes.set(part, at);
      at += part.length;
      received = received.subarray(part.length);
    }
    return bytes;
  }
  for (;;) {
    const head = new DataView((await read(5)).buffer);
    const message = JSON.parse(new TextDecoder().decode(await read(head.getUint32(1))));
    if (head.getUint8(0) & endOfStream) {
      if (message.error) throw errorOf(message.error);
      return;
    }
    yield message;
  }
}

/** Asks the page's backend for a token. The response is the token, or JSON with the field `token`. */
export async function tokenFrom(url: string): Promise<string> {
  const response = await fetch(url, { method: "POST" });
  if (!response.ok) {
    const code =
      { 401: "unauthenticated", 403: "unauthenticated", 429: "resource_exhausted" }[response.status] ?? "unavailable";
    throw new ApiError(code, `${url} returned HTTP ${response.status}.`);
  }
  const body = (await response.text()).trim();
  return body.startsWith("{") ? JSON.parse(body).token : body;
}
