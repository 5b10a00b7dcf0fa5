//! Finds the columns that judge a table's answers.

use folklore_store::run::RunStatus;

use super::Answers;
use crate::table::{
    Purpose,
    grid::{Column, Grid},
    names::{TASKS, quoted},
    scores::{self, ScoreKind},
    search::Search,
    verdicts::{self, Meaning},
};

const GRADES: &str = "grade outcome verdict passed pass pass_fail success is_success correct is_correct accepted \
                      approved resolved is_resolved solved";
/// Grades that are never one of a case's inputs.
const PLAIN_GRADES: &str = "grade passed pass pass_fail success is_success correct is_correct";
/// These are the grade only if no column is named as a verdict.
const MEASURES: &str = "reward score result status";

impl Answers {
    pub(super) fn find_grades(&mut self, search: &Search<'_>, is_wide: bool, purpose: Purpose) {
        let grid = search.grid;
        let Some(given) = self.given else {
            self.note_stray_grades(search);
            return;
        };
        // In a wide record, a `status` or a `rating` before the answer is an input.
        let may_judge = |at: usize, column: &Column| {
            (column.is(PLAIN_GRADES) || at > given) && (!self.is_class || has_grades(grid, at))
        };
        let mut taken = self.used();
        taken.extend(search.find(TASKS));
        let mut judges = search.matching(|at, column| !taken.contains(&at) && (!is_wide || may_judge(at, column)));
        // The order of an object's fields does not choose between two verdicts.
        if grid.is_json {
            judges.sort_by_key(|at| &grid.columns[*at].name);
        }
        let among_judges = Search::among(grid, judges.clone());
        let find = |known: &str| among_judges.find(known);
        let verdict = judges.iter().copied().find(|at| Meaning::of(&grid.columns[*at].field) == Meaning::Verdict);
        self.grade = find(GRADES).or(verdict);

        let unchosen = judges.iter().filter(|at| Some(**at) != self.grade);
        let kinds: Vec<(usize, ScoreKind)> = unchosen.filter_map(|at| Some((*at, ScoreKind::of(grid, *at)?))).collect();
        let of_kind = |wanted| kinds.iter().filter(|(_, kind)| *kind == wanted).map(|(at, _)| *at).collect::<Vec<_>>();
        self.scores = of_kind(ScoreKind::Grade);
        if self.grade.is_none() {
            // Beside scores, a `status` only says that the call worked.
            self.grade = find(if self.scores.is_empty() { MEASURES } else { "reward score" });
        }
        if !self.is_judged() && !self.is_class {
            self.scores = of_kind(ScoreKind::Aspect);
        }
        self.others.extend(kinds.iter().map(|(at, _)| *at));
        if purpose == Purpose::Cases && self.expected.is_some() {
            self.drop_unreadable_grade(grid);
        }
        self.drop_unreadable_scores(grid);
        self.find_doubts(search, &judges, &of_kind(ScoreKind::Harm));
    }

    fn find_doubts(&mut self, search: &Search<'_>, judges: &[usize], harms: &[usize]) {
        let grid = search.grid;
        let decides_alone = self.grade.is_some_and(|at| grid.columns[at].is("grade"));
        for &at in judges.iter().filter(|at| Some(**at) != self.grade) {
            let column = &grid.columns[at];
            let meaning = if harms.contains(&at) { Meaning::Objection } else { Meaning::of(&column.field) };
            let follows_answer = Some(at) > self.given;
            let rejects = || !self.is_class && grid.values(at).any(|text| verdicts::is_rejection(&text));
            if meaning != Meaning::Unknown || (follows_answer && (column.is(MEASURES) || rejects())) {
                self.others.push(at);
            }
            if !decides_alone && !self.scores.contains(&at) {
                self.doubts.push((at, meaning));
            }
        }
    }

    /// Without the answers that it judges, a grade changes nothing.
    fn note_stray_grades(&mut self, search: &Search<'_>) {
        let grid = search.grid;
        for at in search.matching(|at, column| column.is(PLAIN_GRADES) && has_grades(grid, at)) {
            self.others.push(at);
            if grid.values(at).any(|text| scores::status(&text) == Some(RunStatus::Failure)) {
                self.warnings.push(format!(
                    "The grades in {} were not read, because no column holds the answers that they judge; name that \
                     column 'answer', and give --expected only a column of right answers.",
                    grid.name(at)
                ));
            }
        }
    }

    /// The expected answers can judge a table whose grades are stars or prose.
    fn drop_unreadable_grade(&mut self, grid: &Grid) {
        let Some(at) = self.grade else { return };
        let is_unreadable = |text: &str| scores::status(text).is_none();
        let is_off_scale = grid.values(at).any(|text| is_unreadable(&text) && verdicts::is_number(&text));
        if is_off_scale || grid.is_mostly(at, is_unreadable) {
            self.grade = None;
            self.others.push(at);
            self.warnings.push(format!(
                "The column {} was not read as grades, because its cells are not pass, fail or a number from 0 to 1; \
                 if it is a part of the task, name it with --input.",
                grid.name(at)
            ));
        }
    }

    /// On a scale from 1 to 5, the worst rows would be taken for passes.
    fn drop_unreadable_scores(&mut self, grid: &Grid) {
        for at in std::mem::take(&mut self.scores) {
            let name = grid.columns[at].field.as_str();
            let Some(text) = grid.values(at).find(|text| scores::read([(name, &**text)]).is_none()) else {
                self.scores.push(at);
                continue;
            };
            self.has_unread_scores = true;
            self.warnings.push(format!(
                "The scores in {} were not read, because {} is not pass, fail or a number from 0 to 1; add a column \
                 'grade', or name the right answers with --expected.",
                grid.name(at),
                quoted(&text)
            ));
        }
    }
}

fn has_grades(grid: &Grid, at: usize) -> bool {
    grid.is_mostly(at, |text| scores::status(text).is_some())
}
