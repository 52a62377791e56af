// Calls the JSON gateway of the member that has served the page (docs/internals/http.md). The gateway omits fields with
// default values, and encodes 64-bit numbers as strings.
import { say } from "../common/page";

// A key or a value. Each character is one byte, so strings compare as the store's keys do.
export type Bytes = string;

export const bytesOf = (text: string): Bytes =>
  Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join("");

// The token is not a cookie, so the browser never adds it to the requests of other pages. It survives a reload,
// but not the closing of the tab.
const TOKEN = "quorate-token";
export let token = "";
try {
  token = sessionStorage.getItem(TOKEN) ?? "";
} catch {
  // The browser forbids storage.
}

export function setToken(next: string) {
  token = next;
  try {
    sessionStorage.setItem(TOKEN, next);
  } catch {
    // The browser forbids storage, so the user has to log in again after a reload.
  }
}

// Returns whether the member has refused a call because the user is not logged in.
export function needsLogin(error: unknown): boolean {
  return /user name is empty|invalid auth token|revision of auth store is old/.test(String(error));
}

// Returns the text of an error for the user.
export function describeError(error: unknown): string {
  const message = (error as Error).message.replace(/^etcdserver: /, "");
  if (error instanceof TypeError || error instanceof DOMException) {
    return say(
      `${location.host} is not responding. Open the console of another member.`,
      `${location.host} 没有响应。请打开其他成员的控制台。`,
    );
  }
  if (message.includes("not supported for learner")) {
    return say(
      "This member is a learner. Open the console of a voter.",
      "这个成员是学习者，请打开投票成员的控制台。",
    );
  }
  return message;
}

export async function post(path: string, body: string, signal?: AbortSignal): Promise<Response> {
  // The address is relative, so that the console also works behind a proxy that adds a path.
  const headers: Record<string, string> = token ? { authorization: token } : {};
  const response = await fetch(`v3/${path}`, { method: "POST", headers, body, signal });
  if (response.ok) {
    return response;
  }
  const failure = await response.json().catch(() => null);
  throw new Error(
    failure?.message ??
      failure?.error?.message ??
      say(
        `The request for /v3/${path} failed with status ${response.status}. The console needs --enable-grpc-gateway.`,
        `对 /v3/${path} 的请求失败，状态码为 ${response.status}。控制台需要启用 --enable-grpc-gateway。`,
      ),
  );
}

// Sends a request that changes something, and waits for its outcome without a time limit.
export async function change<Response>(path: string, request: object): Promise<Response> {
  return (await post(path, JSON.stringify(request))).json();
}

// Sends a request that only reads.
export async function query<Response>(path: string, request: object): Promise<Response> {
  return (await post(path, JSON.stringify(request), AbortSignal.timeout(15_000))).json();
}

// Opens a stream, and yields the received text in pieces. Closes the stream when the caller leaves its loop.
export async function* stream(path: string, requests: object[], signal: AbortSignal) {
  const response = await post(path, requests.map((request) => JSON.stringify(request)).join("\n"), signal);
  const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader();
  try {
    for (let piece = await reader.read(); !piece.done; piece = await reader.read()) {
      yield piece.value;
    }
  } finally {
    reader.cancel().catch(() => {}); // fails if the stream has already failed
  }
}

export interface KeyValue {
  key: string;
  value?: string;
  mod_revision: string;
  lease?: string;
}

// Returns the key as of a revision, or undefined if it did not exist. Revision 0 is the current one.
export async function readKey(key: Bytes, revision = 0) {
  const request = { key: btoa(key), revision, serializable: true };
  const pair = (await query<{ kvs?: KeyValue[] }>("kv/range", request)).kvs?.[0];
  return pair && { value: atob(pair.value ?? "") as Bytes, lease: pair.lease };
}
