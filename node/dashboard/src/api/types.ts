// Names for the types that `npm run generate` derives from docs/openapi.json.

import type { components, paths } from "./openapi";

type Schemas = components["schemas"];
type Json<Body> = { content: { "application/json": Body } };
type Exchange<Path> = Path extends {
  post: { requestBody: Json<infer Request>; responses: { 200: Json<infer Response> } };
}
  ? [Request, Response]
  : Path extends { get: { responses: { 200: Json<infer Response> } } }
    ? [null, Response]
    : never;
type DeclaredRoutes = { [P in keyof paths as P extends `/v1/${infer Route}` ? Route : never]: Exchange<paths[P]> };
type WithPresent<T, Keys extends keyof T> = Omit<T, Keys> & { [K in Keys]-?: NonNullable<T[K]> };

/** The request and response of each route below `/v1/`. A null request means `GET`. */
export interface Routes extends DeclaredRoutes {
  // Only earlier releases omit `ranking` and `trail`, and a daemon serves the dashboard of its own release.
  stats: [Schemas["StatsRequest"], WithPresent<Schemas["Stats"], "ranking">];
  show: [Schemas["ShowRequest"] & { why: true }, WithPresent<Schemas["ShowResponse"], "trail" | "why">];
  review: [Schemas["ReviewRequest"], Omit<Schemas["ReviewQueue"], "lessons"> & { lessons: ReviewItem[] }];
}

export type AgentStats = Schemas["AgentStats"];
export type Author = Schemas["Author"];
export type Bank = Schemas["BankInfo"];
export type BankHealth = Schemas["BankHealth"];
export type BriefedLesson = Schemas["BriefedLesson"];
export type Briefing = Schemas["Briefing"];
export type Change = Schemas["RuleChange"];
export type ChangeMark = Schemas["ChangeMark"];
export type ConflictKind = Schemas["ConflictKind"];
export type ControlComparison = Schemas["ControlComparison"];
export type CostComparison = Schemas["CostComparison"];
export type CostPoint = Schemas["CostPoint"];
export type CostTotals = Schemas["CostTotals"];
export type Counts = Schemas["UsageCounts"];
export type Day = Schemas["DailyUsage"];
export type Episode = Schemas["EpisodeView"];
export type Feedback = Schemas["RunFeedback"];
export type GivenPrecedent = Schemas["GivenPrecedent"];
export type GradeStats = Schemas["GradeStats"];
export type GradedRuns = Schemas["GradedRuns"];
export type Handbook = Schemas["Handbook"];
export type Hit = Schemas["SourcedHit"];
export type Job = Schemas["JobView"];
export type Lesson = Schemas["LessonView"];
export type LessonGroup = Schemas["LessonGroup"];
export type LessonKind = Schemas["LessonKind"];
export type LessonQuery = Schemas["LessonQuery"];
export type LessonRanking = Schemas["LessonRanking"];
export type LessonRuns = Schemas["LessonRuns"];
export type LessonUse = Schemas["LessonUseKind"];
export type ListedLesson = Schemas["ListedLesson"];
export type Mailbox = Schemas["MailboxStatus"];
export type Measure = Schemas["Measure"];
export type Mistake = Schemas["MistakeInfo"];
export type MistakeAtSite = Schemas["MistakeAtSite"];
export type MistakesReport = Schemas["MistakesReport"];
export type ModelSpending = Schemas["ModelSpending"];
export type Money = Schemas["Money"];
export type Member = Schemas["MemberInfo"];
export type MemberList = Schemas["MemberList"];
export type MemberState = Schemas["MemberState"];
export type ModelTurn = Schemas["ModelTurn"];
export type Origin = Schemas["LessonOrigin"];
export type Outcome = Schemas["Outcome"];
export type Peer = Schemas["PeerHealth"];
export type PeerLesson = Schemas["PeerLesson"];
export type PeerLessons = Schemas["PeerLessons"];
export type PlaceLabel = Schemas["PlaceLabel"];
export type PlaceRoom = Schemas["PlaceRoom"];
export type PlaceSummary = Schemas["PlaceSummary"];
export type Playbook = Schemas["Playbook"];
export type PlaybookSection = Schemas["PlaybookSection"];
export type Presence = Schemas["MemberHealth"];
export type ProjectGrades = Schemas["ProjectGrades"];
export type ProjectSummary = Schemas["HandbookSummary"];
export type Question = Schemas["Question"];
export type RankedLesson = Schemas["RankedLesson"];
export type RelatedLesson = Schemas["ClosestLesson"];
export type RemovalEffect = Schemas["RemovalEffect"];
export type RepeatedError = Schemas["RepeatedError"];
export type ReportingSite = Schemas["ReportingSite"];
export type RestoreChange = Schemas["RestoreChange"];
export type RestoreRequest = Schemas["RestoreRequest"];
export type RoutineRecord = Schemas["RoutineRecord"];
export type RoutineStep = Schemas["RoutineStep"];
export type Rule = Schemas["HandbookRule"];
export type RuleHistory = Schemas["RuleHistory"];
export type Run = Schemas["RunSummary"];
export type RunCost = Schemas["RunCost"];
export type RunPrice = Schemas["RunPrice"];
export type RunDetail = Schemas["RunDetail"];
export type RunExample = Schemas["RunExample"];
export type RunOrder = Schemas["RunOrder"];
export type RunOutcomes = Schemas["RunOutcomes"];
export type RunQuery = Schemas["RecentRunsRequest"];
export type Scope = Schemas["TokenScope"];
export type Session = Schemas["DashboardSession"];
export type SiteBacklog = Schemas["SiteBacklog"];
export type SiteResults = Schemas["SiteResults"];
export type SourceRun = Schemas["SourceRun"];
export type Span = Schemas["Span"];
export type Step = Schemas["StepDetail"];
export type Superseded = Schemas["SupersededLesson"];
export type Taught = Schemas["SupersedeResponse"];
export type TidyWork = Schemas["TidyWork"];
export type Trail = Schemas["LessonTrail"];
export type TrendPoint = Schemas["TrendPoint"];
export type Version = Schemas["SourcedChange"];

export type ShownLesson = Routes["show"][1];
export type Draft = Omit<Schemas["LessonView"], "id">;
export type GradeCounts = Pick<GradeStats, "graded" | "passed">;
/** What an action needs to know of a lesson. */
export type LessonRef = Pick<ListedLesson, "id" | "bank" | "title" | "project">;
export type ModelLoad = Partial<Schemas["LoadHealth"]>;

/** The values of a review item's `actions`, which the API declares as plain strings. */
export type Decision = "approve" | "endorse" | "dispute" | "withdraw";
export type ReviewItem = Omit<Schemas["ReviewItem"], "actions"> & { actions: Decision[] };

export const KINDS: LessonKind[] = ["pitfall", "strategy", "procedure", "contrast"];
