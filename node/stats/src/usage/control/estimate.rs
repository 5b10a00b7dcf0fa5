//! The difference between two groups' means, with a 95 % interval.
//!
//! Counts per conversation are skewed and the control group is small, which makes Welch's interval too narrow. Each
//! group therefore gets an asymmetric interval, and the method of variance estimates recovery (MOVER) combines them.
//! For proportions in one stratum, that is Newcombe's interval.

/// The 97.5 % and 80 % quantiles of the normal distribution.
const Z_CONFIDENCE: f64 = 1.959_963_984_540_054;
const Z_POWER: f64 = 0.841_621_233_572_914_3;

/// The standard errors that chance exceeds, in either direction, with probability `risk`. It is formula 26.2.23 of
/// Abramowitz and Stegun, which is off by less than 0.0005.
pub(super) fn z_for(risk: f64) -> f64 {
    let t = (-2.0 * (risk / 2.0).ln()).sqrt();
    let numerator = 2.515_517 + t * (0.802_853 + t * 0.010_328);
    let denominator = 1.0 + t * (1.432_788 + t * (0.189_269 + t * 0.001_308));
    t - numerator / denominator
}

/// How a measure's variance depends on its mean.
#[derive(Debug, Clone, Copy)]
pub(super) enum Family {
    /// Zero or one. Gets Wilson's interval.
    Binomial,
    /// Rare events, with a variance in proportion to the mean. Gets the quasi-Poisson score interval.
    Poisson,
    /// Sizes, with a standard deviation in proportion to the mean. Gets a Wald interval on the log scale.
    Gamma,
}

/// The values of conversations that had the same chance of being in the control group.
#[derive(Default)]
pub(super) struct Stratum {
    pub treated: Vec<f64>,
    pub control: Vec<f64>,
}

impl Stratum {
    /// The Cochran-Mantel-Haenszel weight: the inverse variance of the difference, for values of variance 1.
    fn weight(&self) -> f64 {
        (self.treated.len() * self.control.len()) as f64 / (self.treated.len() + self.control.len()) as f64
    }
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Estimate {
    pub treated: f64,
    pub control: f64,
    /// The ends of the interval for `treated - control`.
    pub low: f64,
    pub high: f64,
    /// The mean and variance of both groups together.
    pooled: (f64, f64),
    weight: f64,
    /// The standard errors on each side of the interval.
    z: f64,
}

impl Estimate {
    /// Compares the groups within each stratum, and averages. `None` if no stratum has both groups.
    pub fn of(family: Family, strata: &[Stratum]) -> Option<Self> {
        Self::at(Z_CONFIDENCE, family, strata)
    }

    /// Likewise, with an interval of `z` standard errors.
    pub fn at(z: f64, family: Family, strata: &[Stratum]) -> Option<Self> {
        let strata: Vec<_> = strata.iter().filter(|it| !it.treated.is_empty() && !it.control.is_empty()).collect();
        let weight: f64 = strata.iter().map(|it| it.weight()).sum();
        let mut sum = Self { treated: 0.0, control: 0.0, low: 0.0, high: 0.0, pooled: (0.0, 0.0), weight, z };
        let mut below = 0.0_f64;
        let mut above = 0.0_f64;
        for stratum in &strata {
            let part = stratum.weight() / weight;
            let pooled = moments(&[&stratum.treated[..], &stratum.control].concat());
            let [treated_low, treated, treated_high] = family.interval(z, &stratum.treated, pooled);
            let [control_low, control, control_high] = family.interval(z, &stratum.control, pooled);
            sum.treated += part * treated;
            sum.control += part * control;
            sum.pooled = (sum.pooled.0 + part * pooled.0, sum.pooled.1 + part * pooled.1);
            below = below.hypot(part * (treated - treated_low).hypot(control_high - control));
            above = above.hypot(part * (treated_high - treated).hypot(control - control_low));
        }
        let difference = sum.treated - sum.control;
        (!strata.is_empty()).then_some(Self { low: difference - below, high: difference + above, ..sum })
    }

    /// Adds an amount that is known exactly to the treated group.
    pub fn with_surcharge(self, amount: f64) -> Self {
        Self { treated: self.treated + amount, low: self.low + amount, high: self.high + amount, ..self }
    }

    /// The further conversations, `share` of them in the control group, that give an 80 % chance of detecting a
    /// change by `fraction` of the mean. `None` if the mean is zero or one group cannot grow.
    pub fn more_needed(&self, fraction: f64, share: f64) -> Option<f64> {
        let (mean, variance) = self.pooled;
        let lacking = variance * ((self.z + Z_POWER) / (fraction * mean)).powi(2) - self.weight;
        if lacking <= 0.0 { Some(0.0) } else { Some(lacking / (share * (1.0 - share))).filter(|it| it.is_finite()) }
    }
}

impl Family {
    /// The lower end, the mean and the upper end. The dispersion comes from both groups, as in a score test, because
    /// a small group has usually not met the long tail yet.
    fn interval(self, z: f64, values: &[f64], (pooled_mean, pooled_variance): (f64, f64)) -> [f64; 3] {
        let mean = mean(values);
        let k = z.powi(2) / values.len() as f64;
        let dispersion = |power| if pooled_mean > 0.0 { pooled_variance / pooled_mean.powi(power) } else { 1.0 };
        match self {
            Self::Binomial => {
                let centre = mean + k / 2.0;
                let half = (k * mean * (1.0 - mean) + k * k / 4.0).sqrt();
                [(centre - half) / (1.0 + k), mean, (centre + half) / (1.0 + k)]
            }
            Self::Poisson => {
                let k = k * dispersion(1);
                let centre = mean + k / 2.0;
                let half = (k * mean + k * k / 4.0).sqrt();
                [centre - half, mean, centre + half]
            }
            Self::Gamma => {
                let factor = (k * dispersion(2)).sqrt().exp();
                [mean / factor, mean, mean * factor]
            }
        }
    }
}

fn mean(values: &[f64]) -> f64 {
    values.iter().sum::<f64>() / values.len() as f64
}

/// The mean and the sample variance of at least two values.
fn moments(values: &[f64]) -> (f64, f64) {
    let mean = mean(values);
    (mean, values.iter().map(|value| (value - mean).powi(2)).sum::<f64>() / (values.len() - 1) as f64)
}

/// The reference values are those of statsmodels 0.15 on SciPy 1.17.
#[cfg(test)]
pub(super) mod tests {
    use super::*;

    fn proportions(treated: (usize, usize), control: (usize, usize)) -> Stratum {
        let values = |(ones, all)| (0..all).map(|at| f64::from(at < ones)).collect();
        Stratum { treated: values(treated), control: values(control) }
    }

    #[track_caller]
    fn assert_near(found: [f64; 2], expected: [f64; 2]) {
        assert!(found.iter().zip(expected).all(|(a, b)| (a - b).abs() < 1e-6), "{found:?} is not {expected:?}");
    }

    /// `confint_proportions_2indep(…, method="newcomb")`.
    #[test]
    fn proportions_get_newcombes_interval() {
        for (treated, control, expected) in [
            ((56, 70), (48, 80), [0.052_431_47, 0.333_872_65]),
            ((30, 30), (0, 40), [0.856_602_53, 1.0]),
            ((3, 100), (1, 31), [-0.133_435_66, 0.058_378_37]),
        ] {
            let estimate = Estimate::of(Family::Binomial, &[proportions(treated, control)]).unwrap();
            assert_near([estimate.low, estimate.high], expected);
        }
    }

    /// `confint_poisson_2indep(…, compare="diff", method="mover", method_mover="score")`, with counts and exposures
    /// divided by the Pearson scale of a constant Poisson `GLM`. The size is from `NormalIndPower.solve_power`.
    #[test]
    fn counts_get_the_quasi_poisson_interval_and_sample_size() {
        let stratum = Stratum { treated: [0., 0., 1., 0., 4.].repeat(12), control: [2., 0., 7., 1.].repeat(8) };
        let estimate = Estimate::of(Family::Poisson, &[stratum]).unwrap();
        assert_near([estimate.low, estimate.high], [-2.711_358_85, -0.535_803_49]);
        let (needed, present) = (5.0 * 177.228_72, estimate.weight / (0.2 * 0.8));
        assert!((estimate.more_needed(1.0 / 3.0, 0.2).unwrap() + present - needed).abs() < 0.01);
        assert_eq!([estimate.more_needed(2.0, 0.0), estimate.more_needed(0.1, 0.0)], [Some(0.0), None]);
    }

    /// `conf_int` of a Gamma `GLM` with a log link, fitted with the Pearson scale of the constant model.
    #[test]
    fn sizes_get_the_gamma_interval() {
        let (treated, control) = ([3., 10., 12., 25., 80.].repeat(12), [5., 18., 40., 130.].repeat(8));
        let pooled = moments(&[&treated[..], &control].concat());
        for (values, expected) in [(treated, [19.510_509_6, 34.647_992_9]), (control, [32.564_043_6, 71.491_812_5])] {
            let [low, _, high] = Family::Gamma.interval(Z_CONFIDENCE, &values, pooled);
            assert_near([low, high], expected);
        }
    }

    /// The difference is that of `OLS` with a term for each stratum. The ends combine `proportion_confint`'s.
    #[test]
    fn strata_are_weighted_and_one_without_both_groups_is_left_out() {
        let strata = [proportions((45, 90), (4, 10)), proportions((28, 40), (25, 40)), proportions((0, 0), (9, 9))];
        let estimate = Estimate::of(Family::Binomial, &strata).unwrap();
        assert!((estimate.treated - estimate.control - 0.082_758_62).abs() < 1e-6);
        assert_near([estimate.low, estimate.high], [-0.086_490_27, 0.238_657_71]);
        assert!(Estimate::of(Family::Binomial, &strata[2..]).is_none());
    }

    /// `norm.isf(risk / 2)`.
    #[test]
    fn a_risk_gives_its_normal_quantile() {
        for (risk, expected) in [(0.05, Z_CONFIDENCE), (0.01, 2.575_829), (0.000_1, 3.890_592)] {
            assert!((z_for(risk) - expected).abs() < 0.000_5, "{risk}");
        }
    }

    /// SplitMix64.
    pub(crate) struct Random(pub u64);

    impl Random {
        pub fn uniform(&mut self) -> f64 {
            self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
            let bits = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
            let bits = (bits ^ (bits >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
            ((bits ^ (bits >> 31)) >> 11) as f64 / (1_u64 << 53) as f64
        }

        pub fn normal(&mut self) -> f64 {
            (-2.0 * (1.0 - self.uniform()).ln()).sqrt() * (std::f64::consts::TAU * self.uniform()).cos()
        }

        /// A fair coin, a geometric count or a log-normal size. `level` raises the mean.
        pub fn value(&mut self, family: Family, level: f64) -> f64 {
            let exponential = -(1.0 - self.uniform()).ln();
            let normal = (2.0 * exponential).sqrt() * (std::f64::consts::TAU * self.uniform()).cos();
            match family {
                Family::Binomial => f64::from(exponential < 0.7 * level),
                Family::Poisson => (level * exponential).floor(),
                Family::Gamma => (level * (3.0 + 1.2 * normal).exp()).floor(),
            }
        }
    }

    #[test]
    fn without_an_effect_about_one_interval_in_twenty_excludes_zero() {
        const EXPERIMENTS: u32 = 2_000;
        // Conversations, share and level of each stratum. In the last design, the work changes with the share.
        let designs: [&[(usize, f64, f64)]; 4] =
            [&[(70, 0.5, 1.0)], &[(300, 0.1, 1.0)], &[(500, 0.2, 1.0)], &[(200, 0.1, 1.0), (100, 0.5, 3.0)]];
        let mut random = Random(1);
        for (family, design) in
            [Family::Binomial, Family::Poisson, Family::Gamma].into_iter().flat_map(|it| designs.map(|of| (it, of)))
        {
            let mut draw = |&(conversations, share, level): &(usize, f64, f64)| {
                let mut stratum = Stratum::default();
                for _ in 0..conversations {
                    let group = if random.uniform() < share { &mut stratum.control } else { &mut stratum.treated };
                    group.push(random.value(family, level));
                }
                stratum
            };
            let estimates =
                (0..EXPERIMENTS).map(|_| Estimate::of(family, &Vec::from_iter(design.iter().map(&mut draw))));
            let alarms = estimates.flatten().filter(|it| it.low > 0.0 || it.high < 0.0).count();
            let rate = alarms as f64 / f64::from(EXPERIMENTS);
            println!("{family:?} {design:?}: {rate}");
            assert!((0.03..0.07).contains(&rate), "{family:?} {design:?}: {rate}");
        }
    }
}
