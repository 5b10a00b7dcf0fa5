/**
 * What to do about a bad finding, in the words of the dashboard's buttons. The daemon's own remedy names commands.
 * Undefined if no button helps.
 */
export function adviceOnFinding(finding: string | null | undefined, isStopped = false): string | undefined {
  switch (finding) {
    case "hurts":
      return isStopped
        ? "Write a correction, or pin the lesson to add it to prompts anyway."
        : "Write a correction, or remove the lesson.";
    case "declined":
      return "Check whether the lesson still holds. If not, write a correction.";
    case "contested":
      return "Compare the sites. If the lesson holds only at some, write a correction that says where.";
    case "worse":
      return "Go back to the earlier version. If the policy has changed since, write a correction.";
    case "suspended":
      return "It is enabled again once it is revised, or works in a later try. To try it now, choose “Try again” in Review.";
    default:
      return undefined;
  }
}
