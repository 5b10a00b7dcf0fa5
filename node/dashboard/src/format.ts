import type { Author, Draft, GradeCounts, ListedLesson, PlaceLabel } from "./api/types";

// With options, `toLocaleDateString` would build a formatter at each call.
const SHORT_DATE = new Intl.DateTimeFormat("en", { month: "short", day: "numeric", timeZone: "UTC" });

export function number(value: number): string {
  return value.toLocaleString("en");
}

export function fixed(value: number, digits: number): string {
  return value.toLocaleString("en", { minimumFractionDigits: digits, maximumFractionDigits: digits });
}

export function compact(value: number): string {
  return value.toLocaleString("en", { notation: "compact", maximumSignificantDigits: 3 });
}

export function passRate({ passed, graded }: GradeCounts): string {
  return `${((100 * passed) / graded).toFixed(1)}%`;
}

export function plural(count: number, noun: string, nouns = `${noun}s`): string {
  return `${number(count)} ${count === 1 ? noun : nouns}`;
}

export function duration(seconds: number): string {
  if (seconds < 60) return `${Math.floor(seconds)} s`;
  if (seconds < 3600) return `${Math.floor(seconds / 60)} min`;
  if (seconds < 86400) return `${Math.floor(seconds / 3600)} h`;
  return plural(Math.floor(seconds / 86400), "day");
}

export function shortDate(date: string): string {
  const time = Date.parse(date);
  // Another node's clock can give any time, and the formatter throws on an invalid one.
  return Number.isNaN(time) ? "Invalid Date" : SHORT_DATE.format(time);
}

/** In UTC like the charts, so that operators at all sites read the same time. */
export function dateTime(time: string): string {
  return `${shortDate(time)}, ${time.slice(11, 19)} UTC`;
}

/** All node ids begin alike, so only the end tells them apart. */
export function shortNode(id: string): string {
  return `…${id.slice(-6)}`;
}

/** A URL at the start keeps its case. */
export function sentence(text: string): string {
  const first = /^\w+:\/\//.test(text) ? text.charAt(0) : text.charAt(0).toUpperCase();
  return `${first}${text.slice(1).replace(/\.$/, "")}.`;
}

/** This node is not called "you", because its model and its agents also write in its name. */
export function authorName({ name, node, own }: Author): string {
  return own ? "this site" : (name ?? shortNode(node));
}

/** A lesson's author, with what wrote it there if that is known, as in "ann (model)". */
export function writerName({ author, writer }: Pick<ListedLesson, "author" | "writer">): string {
  if (writer === "unknown") return authorName(author);
  return `${authorName(author)} (${writer === "folklore" ? "extractor" : writer})`;
}

export function placeName({ kind, name }: PlaceLabel): string {
  return kind === "hidden-host" ? `hidden host ${name.slice(0, 9)}` : name;
}

/** Drops the host from the name of a git remote. */
export function shortProject(name: string): string {
  return name.replace(/^[^/]+\.[^/]+\/(?=.)/, "");
}

export function projectOf({ tags = [] }: Partial<Draft>): string | null {
  return tags.find((tag) => tag.startsWith("project:"))?.slice("project:".length) ?? null;
}
