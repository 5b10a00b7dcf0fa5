import { endRun, selectLessons } from "./calls.js";
import { isUnavailable, messageOf, warn } from "./errors.js";
import { expectedText, gradeOptions, graderText, outcomeName, scoreOf } from "./grades.js";
import { type Message, modelOutput } from "./model-output.js";
import type { RejectionOptions } from "./rejections.js";
import { asText, clip, MAX_TASK_BYTES, reportsFailure, toolAction, withReturncode } from "./text.js";
import type { Transport } from "./transport.js";
import type { Context, Outcome, RequestOf, RunResult } from "./types.js";
import { counts, type UsageFields, usageFields, type UsageOptions } from "./usage.js";

const PROMPT_REFERENCE = "[REDACTED:prompt-";

export interface StepOptions {
  /** Any value but 0 marks the step as failed. */
  returncode?: number;
  /** The agent's reasoning. */
  think?: string;
}

export interface EndOptions {
  /** What would have been right, in at most 16 KiB, or `null`. Other values are converted to text. */
  correction?: unknown;
  /** The right answer, which becomes an example if the bank has those on. Converted to text or JSON. */
  expected?: unknown;
  /** The lowest score that is a success, if the outcome is a score. */
  passMark?: number | null;
  /** The grader's explanation. Unlike a correction, it is stored with the run, which peers may fetch. */
  reason?: unknown;
}

/** What `Run.record` reads of a step of the Vercel AI SDK. */
export interface ModelStep {
  text: string;
  usage?: unknown;
  providerMetadata?: Record<string, Record<string, unknown>> | undefined;
  model?: { provider: string };
  response?: { modelId?: string; messages?: readonly Message[] };
  content: readonly {
    type: string;
    toolCallId?: string;
    toolName?: string;
    input?: unknown;
    output?: unknown;
    error?: unknown;
  }[];
}

type Step = Pick<RequestOf<"/v1/step">, "action" | "observation" | "think">;
type RejectedStep = Step & Pick<RequestOf<"/v1/step">, "rejected" | "staff_approves">;
type RunScope = RequestOf<"/v1/context"> & { run: string };

/** One attempt at a task, from `Memory.run`. Concurrent calls, such as those of parallel tools, take turns. */
export class Run {
  readonly name: string;
  /** The lessons for the task. Put its `text` into the prompt. */
  context: Context = noLessons();
  /** The ids of all lessons that the run was given. */
  readonly lessons: string[] = [];

  readonly #transport: Transport;
  readonly #scope: RunScope;
  readonly #systemPrompt: string | undefined;
  readonly #unsent: (Step | UsageFields)[] = [];
  #hasWarnedOfUsage = false;
  #sentSteps = 0;
  #result: RunResult | undefined;
  #latestCall: Promise<unknown> = Promise.resolve();

  constructor(name: string, transport: Transport, scope: RunScope, systemPrompt: string | undefined) {
    this.name = name;
    this.#transport = transport;
    this.#scope = scope;
    this.#systemPrompt = systemPrompt;
  }

  /** Lessons that this run has not had yet, for a subtask or, with `error`, for a failed command's output. */
  recall(query: string, { error = false } = {}): Promise<Context> {
    return this.#select({ query: clip(query), error });
  }

  #select(query: RequestOf<"/v1/context">): Promise<Context> {
    return this.#inTurn(async () => {
      const request = { ...this.#scope, ...query, exclude: this.lessons };
      const context = await selectLessons(this.#transport, request);
      this.lessons.push(...context.lessons);
      return { ...context, text: await this.#fill(context.text) };
    });
  }

  /**
   * Records a step and returns its lessons, such as the fix for its error, which the agent must then be shown.
   *
   * While the daemon is unavailable, this warns and returns no lesson. The step is sent with the next one, or by `end`.
   */
  async step(action: string, observation = "", options: StepOptions = {}): Promise<Context> {
    const step = toStep(action, observation, options);
    const isSent = await this.#send([step]);
    if (!isSent) {
      return noLessons();
    }
    try {
      return await this.#lessonsFor(step);
    } catch (error) {
      // The step is stored. An exception would make the caller's retry record it twice.
      warn(`Run ${this.name} goes on without a step's lessons: ${messageOf(error)}`);
      return noLessons();
    }
  }

  /** Records a call that its approver has not allowed, in place of its `step`. The run goes on. */
  async reject(action: string, reason?: unknown, { staffApproves = false }: RejectionOptions = {}): Promise<void> {
    const step: RejectedStep = {
      ...toStep(action, graderText(reason) ?? "", {}),
      rejected: true,
      staff_approves: staffApproves,
    };
    await this.#send([step]);
  }

  /**
   * Counts one call of the model, by the usage object of its response. It is sent with the next step, or by `end`.
   *
   * `null` and `undefined` count nothing. A usage that cannot be counted gives a warning.
   */
  addUsage(usage: unknown, options: UsageOptions = {}): void {
    if (usage !== null && usage !== undefined) {
      const fields = usageFields(usage, options);
      void this.#inTurn(() => Promise.resolve(this.#unsent.push(fields)));
    }
  }

  /** Records a step of the Vercel AI SDK: pass `onStepEnd: (step) => run.record(step)`. It looks up no lessons. */
  async record({ text, content, usage, providerMetadata, model, response }: ModelStep): Promise<void> {
    // The SDK has a usage object even if the provider reports none.
    if (Object.keys(counts(usage)).length > 0) {
      const tiers = Object.values(providerMetadata ?? {}).map((fields) => fields.serviceTier);
      this.addUsage(usage, { model: response?.modelId, tier: tiers.find((tier) => typeof tier === "string") });
    }
    const steps: Step[] = [];
    for (const part of content) {
      const action = toolAction(part.toolName ?? "", part.input);
      const think = steps.length === 0 ? text : "";
      if (part.type === "tool-result") {
        // A routine is written from the recorded results, so they must be those that a script would get.
        const read = modelOutput(response?.messages ?? [], part.toolCallId, model?.provider);
        steps.push(toStep(action, read?.text ?? asText(part.output), { think, returncode: read?.isError ? 1 : 0 }));
      } else if (part.type === "tool-error") {
        const message = Error.isError(part.error) ? part.error.message : asText(part.error);
        steps.push(toStep(action, message, { think, returncode: 1 }));
      }
    }
    if (steps.length === 0 && text) {
      steps.push(toStep(`respond: ${text}`, "", {}));
    }
    await this.#send(steps);
  }

  /** Finishes the run and learns from it. A later call may change the outcome or add a correction. */
  end(outcome?: Outcome | boolean | number | null, details?: EndOptions | string | null): Promise<RunResult> {
    const options = gradeOptions<EndOptions>(details);
    return this.#inTurn(async () => {
      await this.#flush();
      const correction = graderText(options.correction);
      const expected = expectedText(options.expected);
      const score = scoreOf(outcome, options.passMark);
      const explanation = graderText(options.reason);
      const reason = explanation ? clip(explanation, MAX_TASK_BYTES) : undefined;
      const grade = outcomeName(outcome, options.passMark);
      let run = this.#scope.run;
      if (this.#result && (correction || expected || grade !== this.#result.outcome)) {
        // A handle can only repeat the first outcome.
        run = this.#result.digest;
      }
      this.#result = await endRun(this.#transport, { run, outcome: grade, score, correction, expected, reason });
      return this.#result;
    });
  }

  #lessonsFor({ action, observation: query }: Required<Step>): Promise<Context> {
    const error = reportsFailure(query) && !action.startsWith("respond:");
    return this.#select({ action, query, error });
  }

  /** Returns false if the daemon is unavailable, in which case the steps stay queued. */
  #send(steps: Step[]): Promise<boolean> {
    return this.#inTurn(async () => {
      this.#unsent.push(...steps);
      try {
        await this.#flush();
        return true;
      } catch (error) {
        if (!isUnavailable(error)) {
          throw error;
        }
        warn(`Run ${this.name} keeps its steps until the daemon is back: ${messageOf(error)}`);
        return false;
      }
    });
  }

  /** Sends the queued steps in order. Each keeps its number, so the daemon recognises one that it already has. */
  async #flush(): Promise<void> {
    for (let next = this.#unsent[0]; next; next = this.#unsent[0]) {
      if ("usage" in next) {
        await this.#sendUsage(next);
        this.#unsent.shift();
        continue;
      }
      try {
        await this.#transport.call("/v1/step", { ...next, run: this.#scope.run, n: this.#sentSteps + 1 });
      } catch (error) {
        // A step that the daemon refuses would otherwise block all later ones.
        if (!isUnavailable(error)) {
          this.#unsent.shift();
        }
        throw error;
      }
      this.#unsent.shift();
      this.#sentSteps += 1;
    }
  }

  /** It goes apart from the steps, so that a daemon that refuses it still gets those. */
  async #sendUsage(fields: UsageFields): Promise<void> {
    try {
      await this.#transport.call("/v1/step", { ...fields, run: this.#scope.run, n: this.#sentSteps + 1 });
    } catch (error) {
      if (isUnavailable(error)) {
        throw error;
      }
      if (!this.#hasWarnedOfUsage) {
        warn(`Run ${this.name} does not count a model call's usage: ${messageOf(error)}`);
      }
      this.#hasWarnedOfUsage = true;
    }
  }

  /** Puts the words of the run's system prompt where lessons refer to them. */
  async #fill(text: string): Promise<string> {
    if (!this.#systemPrompt || !text.includes(PROMPT_REFERENCE)) {
      return text;
    }
    const filled = await this.#transport.call("/v1/context/fill", { text, system_prompt: this.#systemPrompt });
    return filled.text;
  }

  #inTurn<T>(call: () => Promise<T>): Promise<T> {
    const result = this.#latestCall.then(call, call);
    this.#latestCall = result;
    return result;
  }
}

function toStep(action: string, observation: string, { returncode = 0, think = "" }: StepOptions): Required<Step> {
  return { action: clip(action), observation: withReturncode(clip(observation), returncode), think: clip(think) };
}

function noLessons(): Context {
  return { text: "", lessons: [], held: [], omitted: 0 };
}
