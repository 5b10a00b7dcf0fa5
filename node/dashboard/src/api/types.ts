// The parts of docs/openapi.json that the dashboard uses.

export type Scope = "read" | "write" | "admin";
export const KINDS = ["pitfall", "strategy", "procedure", "contrast"] as const;

export interface Session {
  token: string;
  expires: string;
  scope: Scope;
  all_banks: boolean;
}

export interface Bank {
  id: string;
  name: string;
  lessons: number;
  default: boolean;
  public: boolean;
}

export type Counts = Record<
  | "learned"
  | "imported"
  | "received"
  | "received_imports"
  | "given"
  | "helped"
  | "hurt"
  | "tokens"
  | "errors"
  | "added_tokens"
  | "writer_calls"
  | "writer_tokens"
  | "examples_given",
  number
>;
export type Day = Counts & { date: string };

export type GradeCounts = Record<"graded" | "passed", number>;
export type TrendPoint = GradeCounts & { start: string };
export type ProjectGrades = GradeCounts & { project: string; trend: TrendPoint[] };
export type GradeStats = GradeCounts & { step_seconds: number; trend: TrendPoint[]; projects: ProjectGrades[] };

export interface RepeatedError {
  tag: string;
  line: string;
  bank: string;
  project: string | null;
  count: number;
  last_seen: string;
  fix: { id: string; title: string } | null;
  fix_held: boolean;
}

export interface Measure {
  with_lessons: number | null;
  without_lessons: number | null;
  compared_with: number;
  compared_without: number;
  difference: { estimate: number; low: number; high: number } | null;
}

export interface ControlComparison {
  share: number;
  verdict: "too-little-data" | "no-difference" | "helps" | "hurts" | "mixed";
  summary: string;
  notes: string[];
  with_lessons: { conversations: number };
  without_lessons: { conversations: number };
  repeated_errors: Measure;
  steps: Measure;
  success: Measure;
}

export interface Draft {
  kind: string;
  title: string;
  applies_when: string;
  not_when: string;
  content: string;
  task: string;
  domain: string;
  tags: string[];
}

export type Lesson = Draft & { id: string };

export interface Author {
  name: string | null;
  node: string;
  own: boolean;
}

/** What an action needs to know of a lesson. */
export interface LessonRef {
  id: string;
  bank: string;
  title: string;
  project: string | null;
}

export interface ListedLesson extends LessonRef, Record<"given" | "given_elsewhere" | "helped" | "hurt", number> {
  kind: string;
  domain: string;
  state: string;
  held: string | null;
  stopped?: boolean;
  conflict?: ReviewItem["conflict"];
  replaced_by: string | null;
  date: string;
  author: Author;
  copies: string[];
}

export type LessonQuery = Partial<
  Record<"kind" | "project" | "author" | "state" | "since" | "text" | "sort", string>
> & {
  held?: boolean;
  window: number;
};

export type RemovalEffect = "withdrawn" | "disputed" | "forgotten" | "kept" | "already-removed";
export type Standing = Record<"taught_by" | "helped" | "hurt" | "disputed", number> & { state: string };

export interface Hit {
  lesson: Lesson;
  score: number;
  dense: number;
  lexical: number;
  standing: Standing;
  bank: string | null;
  bank_name: string | null;
  error_match: boolean;
  held?: string;
  rivals?: { id: string; by: string; content: string }[];
  explain?: { standing_factor: number; gate: { reached: number; bar: number; passes: boolean } };
}

export interface Claim {
  author: string;
  seq: number;
  at: string;
  claim: string;
  reason?: string;
  evidence?: { outcome: string; attempts: number; judged_by: string; induced_by: string; agent: string };
}

export type GradedRuns = Record<"passed" | "runs", number>;

export interface Origin {
  site: Author;
  cause: string;
  from_run: boolean;
  runs: Run[] | null;
  written: string;
  arrived: string | null;
}

export interface SiteResults {
  site: Author;
  uses: number;
  with: GradedRuns;
  without: GradedRuns;
  unpublished: number;
  counts: boolean;
}

export interface Trail {
  origin: Origin | null;
  finding: string;
  stopped: boolean;
  summary: string;
  record: string | null;
  trial: { summary: string };
  remedy: string | null;
  sites: SiteResults[];
  total_sites: number;
  notes: string[];
}

export interface RankedLesson {
  id: string;
  bank: string;
  title: string;
  uses: number;
  tokens_per_use: number;
  since_decline: boolean;
  with: GradedRuns;
  without: GradedRuns;
  finding: string;
  stopped: boolean;
}

export interface LessonRanking {
  earning: RankedLesson[];
  costing: RankedLesson[];
  hint: string | null;
}

export interface ShownLesson {
  lesson: Lesson;
  standing: Standing;
  claims: Claim[];
  members: Author[];
  total: number;
  bank: string;
  replaced_by?: string;
  trail: Trail;
  why: { summary: string; injectable: boolean; held: string | null; votes: { node: string; vote: string }[] };
}

export interface Superseded {
  id: string;
  effect: "withdrawn" | "unchanged";
  reason?: string;
}

export interface RelatedLesson {
  id: string;
  content: string;
}

export interface Taught {
  id: string;
  merged_into: string | null;
  bank: string;
  redacted: { rule: string; count: number }[];
  dropped_characters?: string[];
  state?: string;
  superseded?: Superseded;
  also_superseded?: Superseded[];
  held?: string;
  warning?: string;
  confirmed?: boolean;
  echo?: boolean;
  rivals?: RelatedLesson[];
  folded?: RelatedLesson[];
  closest?: RelatedLesson[];
  ignored_phrases?: string[];
  unstored_phrases?: string[];
}

export type Decision = "approve" | "endorse" | "dispute" | "withdraw";

export type ConflictKind = "rivals" | "opposites" | "folded";

export interface ReviewItem {
  id: string;
  bank: string;
  bank_name: string;
  reason: string;
  text: string;
  actions: Decision[];
  conflict?: { kind: ConflictKind; others: string[]; by: string };
  finding?: string;
  stopped?: boolean;
  remedy?: string;
  private_words?: string[];
}

export interface Run {
  id: string;
  name: string;
  task: string;
  bank: string;
  agent: string;
  steps: number;
  uncertain: number;
  began: string;
  touched: string;
  outcome: string | null;
  copy_of: string | null;
  shared: boolean;
}

export interface Step {
  n: number;
  think: string;
  action: string;
  observation: string;
  error: string | null;
}

export type RunQuery = Partial<Record<"outcome" | "project" | "text", string>> & { finished: boolean };
export type RunExample = Record<"id" | "prompt" | "answer", string>;

export interface RunDetail {
  run: Run;
  project: string;
  answer: string | null;
  grade: Record<"reason" | "judged_by" | "expected", string | null> & { corrections: string[] };
  gradable: boolean;
  steps: Step[];
  total: number;
  given: string[];
  given_examples: RunExample[];
  lessons: string[];
  examples: RunExample[];
}

export interface Episode {
  id: string;
  project: string | null;
  agent: string;
  bank: string;
  at: string;
  error: string | null;
  conversations: number;
  steps: Step[];
  revises: string | null;
  run: string | null;
}

export interface BriefedLesson {
  id: string;
  title: string;
  pinned: boolean;
  pinned_for: { bank_name: string } | null;
  held: boolean;
  left_out: string | null;
}

export interface Briefing {
  text: string;
  bank: string | null;
  bank_assumed: boolean;
  lessons: BriefedLesson[];
}

export interface Job {
  id: string;
  state: string;
  ask: string;
  runs: string[];
  service: string;
  queued: string;
  reason: string | null;
}

export interface ModelLoad {
  dropped_jobs?: { count: number };
  overflow_corrections?: number;
  screening_paused?: string | null;
}

export interface Peer {
  id: string;
  connected: boolean;
  in_sync: boolean;
  query_only: boolean;
  lag_seconds: number | null;
  route: string | null;
}

export type MemberState = "cut-off" | "missing" | "connected" | "reachable" | "mailbox" | "away" | "stopped";

export interface Presence {
  id: string;
  name: string | null;
  host: string | null;
  version: string | null;
  state: MemberState;
  last_contact: string | null;
}

export interface BankHealth {
  id: string;
  state: string;
  missing_records: number;
  problem: string | null;
  peers: Peer[];
  members: Presence[];
  split_since: string | null;
}

export interface Member {
  node: string;
  status: string;
  name: string | null;
  curator: boolean;
  may_write: boolean;
  records: number;
  this_node: boolean;
}

export interface MemberList {
  members: Member[];
  refusal: string | null;
  warnings: string[];
}

export interface Mailbox {
  bank: string;
  /** Whether it is a community's bank rather than a team's. */
  public: boolean;
  members: { nodes: string[]; last_heard: string | null }[];
}

type InBank<T = object> = T & { bank?: string };
type Page = { offset: number; limit: number };

export interface TidyWork {
  backlog: Record<"total" | "similar" | "doubtful" | "without_triggers" | "often_needed", number>;
  groups: { id: string; title: string; reasons: string[] }[][];
  warnings: string[];
}

/** The request and response of each route below `/v1/`. A null request means `GET`. */
export interface Routes {
  "ui/login": [object, Session];
  "ui/logout": [object, object];
  status: [null, { node: string; version: string; banks: Bank[] }];
  stats: [
    InBank<{ days: number }>,
    {
      totals: Counts;
      days: Day[];
      grades: GradeStats;
      examples: number;
      top_errors: RepeatedError[];
      control: ControlComparison | null;
      ranking: LessonRanking;
    },
  ];
  cure: [
    InBank<{ error: string; tag: string }>,
    { cures: { task: string; agents_md: string | null; held: string | null }[] },
  ];
  lessons: [
    InBank<Page & LessonQuery>,
    { lessons: ListedLesson[]; total: number; unsearched: number; projects: string[]; authors: Author[] },
  ];
  "lessons/remove": [
    InBank<{ ids: string[]; reason: string }>,
    { removed: { id: string; effect: RemovalEffect }[]; left?: string[] },
  ];
  "show/sources": [{ id: string }, { runs: Run[]; episodes: Episode[] }];
  projects: [null, { projects: { name: string }[] }];
  briefing: [{ project: string; task: string }, Briefing];
  "briefing/pin": [{ project: string; id: string; remove?: boolean }, Briefing];
  episodes: [InBank<{ offset: number }>, { episodes: Episode[]; total: number }];
  "episodes/close": [{ id: string; lesson?: string }, { taught: { held?: string } | null }];
  search: [
    InBank<{ task: string; k: number; kinds: readonly string[]; explain: boolean; min_score?: number }>,
    { hits: Hit[]; note?: string },
  ];
  show: [InBank<Page & { id: string; why: true }>, ShownLesson];
  teach: [InBank<Draft & { supersedes?: string; when?: string[]; project?: string }>, Taught];
  rate: [InBank<{ id: string; verdict: "helped" | "hurt" }>, object];
  withdraw: [InBank<{ id: string; reason: string }>, { standing: Standing }];
  dispute: [InBank<{ id: string; reason: string }>, object];
  endorse: [InBank<{ id: string }>, object];
  "review/discard": [{ id: string }, object];
  "hook/approve": [{ id: string }, { banks: { bank_name: string }[] }];
  review: [InBank<Page & { allow_partial: true }>, { lessons: ReviewItem[]; total: number; partial: boolean }];
  tidy: [InBank<{ project: string }>, TidyWork];
  "runs/recent": [
    InBank<RunQuery & { offset?: number; around?: string }>,
    { runs: Run[]; total: number; projects: string[]; partial: boolean; previous?: string; next?: string },
  ];
  "runs/show": [{ id: string; offset: number }, RunDetail];
  end: [
    { run: string; outcome: string; judged_by: string; correction?: string; expected?: string },
    { queued: number; no_lesson: { reason: string }[] },
  ];
  jobs: [null, { jobs: Job[]; waiting: number; failed: number; error: string | null } & ModelLoad];
  "jobs/retry": [{ id: string }, object];
  "jobs/drop": [{ id: string }, object];
  health: [null, { banks: BankHealth[]; duplicate_identities: string[]; load: ModelLoad }];
  "team/status": [object, { mailboxes: Mailbox[] }];
  "bank/members": [InBank, MemberList];
  sync: [{ wait: true; timeout_ms: number }, { peers: object[]; missing: string[] }];
}
