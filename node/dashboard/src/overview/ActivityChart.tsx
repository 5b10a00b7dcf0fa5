import type { Day } from "../api/types";
import { DailyBars } from "./DailyBars";

/** Two charts with their own scales, because a lesson is learned once and given many times. */
export function ActivityChart({ days }: { days: Day[] }) {
  return (
    <div class="columns">
      <DailyBars
        days={days.map((day) => ({ ...day, received: day.received - day.received_imports }))}
        series={[
          ["learned", "Learned here"],
          ["received", "From peers"],
        ]}
      />
      <DailyBars
        days={days}
        series={[
          ["given", "Added to prompts"],
          ["helped", "Helpful"],
        ]}
      />
    </div>
  );
}
