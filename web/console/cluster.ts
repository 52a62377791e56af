// The state of the cluster, as Console.Overview returns it (server/proto/console.proto).
import { type Bytes, needsLogin, query, setToken, token } from "./api";
import { hexOf, now } from "./format";

export type Measure =
  "reads" | "writes" | `${"read" | "write" | "sync"}_${"p50" | "p99"}` | "lag" | "memory" | "store";
export type Sample = Partial<Record<Measure, number>> & { age?: number; time: number };

export interface Member {
  ID: string;
  name?: string;
  peerURLs: string[];
  clientURLs?: string[];
  isLearner?: boolean;
}
export interface Report {
  version: string;
  etcd_version: string;
  uptime?: number;
  term?: string;
  applied?: string;
  lags?: Record<string, string>;
  samples?: Sample[];
  repairs?: { kind: string; age?: number; reason?: string }[];
  expiring_certificate?: { port: string; is_ca?: boolean; remaining?: number };
}
export interface LeaderChange {
  term: string;
  leader: string;
  age?: number;
  reason?: string;
}
export interface Problem {
  kind: string;
  member?: string;
  peer_url?: string;
}
interface Overview {
  self: string;
  leader?: string;
  term?: string;
  cluster_version: string;
  members?: { member: Member; report?: Report }[];
  problems?: Problem[];
  voters?: number;
  answering_voters?: number;
  leader_changes?: LeaderChange[];
  revision: string;
  compacted?: string;
  keys?: string;
  store_bytes?: string;
  quota?: string;
  user?: string;
  is_administrator?: boolean;
  permissions?: { permType?: "WRITE" | "READWRITE"; key?: string; range_end?: string }[];
}

export const HOUR = 3600;
export let overview: Overview;
export let overviewTime = 0;
export let session: "loading" | "login" | "open" = "loading";
// The following maps have the ids of members as keys. They also contain members that no longer answer.
export const samples = new Map<string, Sample[]>();
export const lastAnswers = new Map<string, number>();
const names = new Map<string, string>();
let needsAllSamples = true;

export const members = () => overview.members ?? [];
export const isDown = () => overview.problems?.[0]?.kind === "NO_QUORUM";
export const nameOf = (id: string) => names.get(id) ?? hexOf(id);

// Requests the overview, with the samples that the page does not have yet.
export async function updateOverview() {
  const maxAge = needsAllSamples ? HOUR : Math.min(HOUR, Math.ceil(now() - overviewTime) + 5);
  const sentToken = token;
  try {
    overview = await query<Overview>("console/overview", { max_age: Math.max(0, maxAge) });
  } catch (error) {
    // If the user has logged in meanwhile, the error concerns the previous token.
    if (needsLogin(error) && token === sentToken) {
      logOut();
    }
    throw error;
  }
  const timeBefore = overviewTime;
  overviewTime = now();
  session = "open";
  needsAllSamples = false;
  for (const { member, report } of members()) {
    if (member.name) {
      names.set(member.ID, member.name);
    }
    if (report) {
      needsAllSamples ||= maxAge < HOUR && lastAnswers.get(member.ID) !== timeBefore;
      lastAnswers.set(member.ID, overviewTime);
      addSamples(member.ID, report.samples ?? []);
    }
  }
}

// Adds samples to the known ones. Known samples of the same period are replaced.
function addSamples(id: string, received: Sample[]) {
  const added = received.map((sample) => ({ ...sample, time: overviewTime - (sample.age ?? 0) }));
  const end = added.length > 0 ? added[0].time - 5 : Infinity;
  const kept = (samples.get(id) ?? []).filter(({ time }) => time > overviewTime - HOUR && time < end);
  samples.set(id, [...kept, ...added]);
}

export function logOut() {
  setToken("");
  session = "login";
}

// ---- Permissions

// The keys from `first` up to, but not including, `end`.
export interface Range {
  first: Bytes;
  end: Bytes;
}
const UNBOUNDED = "\u0100"; // greater than every key

export const rangeOfKey = (key: Bytes): Range => ({ first: key, end: `${key}\0` });

export function rangeOfPrefix(prefix: Bytes): Range {
  const stem = prefix.replace(/\xff+$/, "");
  const end = stem && stem.slice(0, -1) + String.fromCharCode(stem.charCodeAt(stem.length - 1) + 1);
  return { first: prefix || "\0", end: end || UNBOUNDED };
}

// Returns the fields with which a request names the range.
export function requestFor({ first, end }: Range) {
  const isSingle = end === `${first}\0`;
  return { key: btoa(first), range_end: isSingle ? "" : btoa(end === UNBOUNDED ? "\0" : end) };
}

// Returns the parts of a range that the user may read or write, in order, and without overlaps.
export function permittedParts(range: Range, access: "READ" | "WRITE"): Range[] {
  if (overview.is_administrator) {
    return [range];
  }
  const granted = (overview.permissions ?? [])
    .filter(({ permType }) => (permType ?? "READ").includes(access))
    .map(({ key, range_end }) => {
      const [first, end] = [atob(key ?? ""), atob(range_end ?? "")];
      return end === "" ? rangeOfKey(first) : { first, end: end === "\0" ? UNBOUNDED : end };
    })
    .map(({ first, end }) => ({
      first: first > range.first ? first : range.first,
      end: end < range.end ? end : range.end,
    }))
    .filter(({ first, end }) => first < end)
    .sort((a, b) => (a.first < b.first ? -1 : 1));
  const parts: Range[] = [];
  for (const next of granted) {
    const last = parts.at(-1);
    if (!last || last.end < next.first) {
      parts.push(next);
    } else if (last.end < next.end) {
      last.end = next.end;
    }
  }
  return parts;
}

export function mayWrite(range: Range): boolean {
  const [part] = permittedParts(range, "WRITE");
  return part?.first === range.first && part.end === range.end;
}
