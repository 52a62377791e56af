// Converts keys, values and numbers to text.
import { say } from "../common/page";
import type { Bytes } from "./api";

const escapeByte = (byte: string) => `\\x${byte.charCodeAt(0).toString(16).padStart(2, "0")}`;
const MULTIBYTE = /[\xc2-\xdf][\x80-\xbf]|[\xe0-\xef][\x80-\xbf]{2}|[\xf0-\xf4][\x80-\xbf]{3}|[^\t\n -~]/g;
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

// Returns the text that the bytes encode in UTF-8. Invalid bytes and invisible characters become escapes such as
// \x00, so that they can neither hide nor reorder the text around them.
export function textOf(bytes: Bytes): string {
  return bytes.replace(MULTIBYTE, (sequence) => {
    const character = decoder.decode(Uint8Array.from(sequence, (byte) => byte.charCodeAt(0)));
    return /[\p{C}\ufffd]/u.test(character) ? Array.from(sequence, escapeByte).join("") : character;
  });
}

// Returns the beginning of a key or a value as one line.
export function lineOf(bytes: Bytes, most = 200): string {
  return textOf(bytes.slice(0, most)).replace(/[\t\n]/g, escapeByte) + (bytes.length > most ? "…" : "");
}

// Returns the bytes as one word for bash or zsh.
export function shellWord(bytes: Bytes): string {
  if (/^[\w@%+:,./-][\w@%+:,./=-]*$/.test(bytes)) {
    return bytes;
  }
  const quoted = textOf(bytes.replace(/[\\']/g, "\\$&")).replace(/\n/g, "\\n").replace(/\t/g, "\\t");
  return quoted.includes("\\") ? `$'${quoted}'` : `'${quoted}'`;
}

// Returns the id of a member or a lease as `quorate ctl` shows it.
export const hexOf = (id: string) => BigInt.asUintN(64, BigInt(id)).toString(16);

export function formatNumber(value: number | string = 0): string {
  const number = Number(value);
  return number.toLocaleString("en", { maximumFractionDigits: number < 10 ? 1 : 0 });
}

export function formatKeyCount(count: number): string {
  return say(count === 1 ? "1 key" : `${formatNumber(count)} keys`, `${formatNumber(count)} 个键`);
}

export function formatBytes(value: number | string = 0): string {
  const unit = Math.min(4, Math.floor(Math.log10(Math.max(1, Number(value))) / 3));
  return `${formatNumber(Number(value) / 1000 ** unit)}\u00a0${["B", "kB", "MB", "GB", "TB"][unit]}`;
}

export function formatLatency(seconds: number): string {
  return `${seconds < 0.001 ? (seconds * 1000).toFixed(2) : formatNumber(seconds * 1000)}\u00a0ms`;
}

export function formatDuration(seconds: number): string {
  const units: [number, string][] = [
    [86400, say("d", "天")],
    [3600, say("h", "小时")],
    [60, say("min", "分钟")],
  ];
  const [length, name] = units.find(([length]) => seconds >= 2 * length) ?? [1, say("s", "秒")];
  return `${Math.floor(seconds / length)}\u00a0${name}`;
}

// Returns the time of day. All times of this page are seconds since 1970, by the browser's clock.
export const formatTime = (time: number) => new Date(time * 1000).toLocaleTimeString("en-GB");
export const now = () => Date.now() / 1000;
