import type { Episode } from "../api/types";
import { StepItem } from "../runs/StepItem";

export function EpisodeSteps({ episode: { error, steps } }: { episode: Episode }) {
  return (
    <details>
      <summary>{error ? "The failure, and what got past it" : "The steps up to the user's words"}</summary>
      <ol class="rows">
        {steps.map((step) => (
          <StepItem key={step.n} step={step} />
        ))}
      </ol>
    </details>
  );
}
