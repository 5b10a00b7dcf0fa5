import { duration } from "../format";

/** The last minute is "just now", unless it is wanted `inSeconds`. */
export function Ago({ time, inSeconds }: { time: string; inSeconds?: boolean }) {
  const seconds = (Date.now() - Date.parse(time)) / 1000;
  const exact = new Date(time).toLocaleString();
  const relative = seconds < 60 && !inSeconds ? "just now" : `${duration(Math.max(0, seconds))} ago`;
  // Another node's clock may be ahead.
  return (
    <time dateTime={time} title={exact}>
      {seconds < -60 ? exact : relative}
    </time>
  );
}
