import type { ConflictKind, ReviewItem } from "../api/types";

/** Lessons of one bank that a person should compare. */
export interface Conflict {
  kind: ConflictKind;
  bank: string;
  bankName: string;
  ids: string[];
}

/** The conflicts that a page of the review queue names, each once. A party need not be on that page. */
export function conflictsIn(items: ReviewItem[]): Conflict[] {
  const all = items.flatMap(({ id, bank, bank_name, conflict }) => {
    if (!conflict) return [];
    const ids = [id, ...conflict.others];
    return { kind: conflict.kind, bank, bankName: bank_name, ids: conflict.kind === "folded" ? ids : ids.toSorted() };
  });
  const largest: Conflict[] = [];
  for (const conflict of all.toSorted((a, b) => b.ids.length - a.ids.length)) {
    if (!largest.some((known) => includes(known, conflict))) largest.push(conflict);
  }
  return all.filter((conflict) => largest.includes(conflict));
}

function includes(whole: Conflict, part: Conflict): boolean {
  return whole.bank === part.bank && whole.kind === part.kind && part.ids.every((id) => whole.ids.includes(id));
}
