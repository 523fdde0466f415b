//! `sample`: payments with refunds, generated from a seed.
//!
//! Merchants are chosen by Zipf's law, like the sales of shops: the k-th most popular one gets a
//! share proportional to 1/k^s. Customers are chosen uniformly. A refund returns part of an earlier
//! payment to the same customer. The same seed gives the same bytes on every machine, by SplitMix64
//! (Steele, Lea, Flood 2014, OOPSLA, figure 15).

use std::io::Write;

#[derive(Debug, Clone, Copy)]
pub struct SampleParameters {
    /// Number of rows, with refunds.
    pub payments: u64,
    /// Customers, named `c1`, `c2`, …
    pub customers: u64,
    /// Merchants, named `m1` (the most popular), `m2`, …
    pub merchants: u64,
    /// Exponent of Zipf's law, in thousandths.
    pub zipf_exponent_permille: u32,
    pub refunds_permille: u64,
    pub seed: u64,
}

impl Default for SampleParameters {
    fn default() -> Self {
        Self {
            payments: 5_000,
            customers: 400,
            merchants: 60,
            zipf_exponent_permille: 1_000,
            refunds_permille: 25,
            seed: 1,
        }
    }
}

/// Pseudo-random numbers, not for secrets.
pub struct SplitMix64(pub u64);

impl SplitMix64 {
    fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut z = self.0;
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        z ^ (z >> 31)
    }

    /// `all` is not empty.
    pub fn one_of<T: Copy>(&mut self, all: &[T]) -> T {
        all[usize::try_from(self.below(all.len() as u64)).unwrap_or(0)]
    }

    /// Uniform in `0..bound`, by Lemire's multiply-shift. Its bias is below 2^-32 for the bounds
    /// used here.
    pub fn below(&mut self, bound: u64) -> u64 {
        let product = u128::from(self.next()) * u128::from(bound);
        u64::try_from(product >> 64).unwrap_or(0)
    }
}

/// Cumulative weights of Zipf's law over `count` ranks, in 2^-32 units.
fn zipf_cumulative(count: u64, exponent_permille: u32) -> Vec<u64> {
    let exponent = f64::from(exponent_permille) / 1_000.0;
    let mut sum = 0;
    (1..=count)
        .map(|rank| {
            let rank = f64::from(u32::try_from(rank).unwrap_or(u32::MAX));
            let weight = (4_294_967_296.0 / rank.powf(exponent)).max(1.0);
            #[expect(
                clippy::cast_possible_truncation,
                clippy::cast_sign_loss,
                reason = "a weight lies between 1 and 2^32"
            )]
            let weight = weight as u64;
            sum += weight;
            sum
        })
        .collect()
}

/// Writes the sample as CSV with the columns of an import.
pub fn write_csv(parameters: &SampleParameters, out: &mut impl Write) -> std::io::Result<()> {
    let mut random = SplitMix64(parameters.seed);
    let cumulative = zipf_cumulative(parameters.merchants, parameters.zipf_exponent_permille);
    let total = cumulative.last().copied().unwrap_or(1);
    let mut refundable: Vec<(u64, u64, u64)> = Vec::new();
    writeln!(out, "reference,time,payer,payee,amount_minor,currency,kind")?;
    for number in 1..=parameters.payments {
        let (hour, minute, second) = (number / 3_600 % 24, number / 60 % 60, number % 60);
        let time = format!("2026-01-01T{hour:02}:{minute:02}:{second:02}Z");
        let refund = random.below(1_000) < parameters.refunds_permille && !refundable.is_empty();
        if refund {
            let chosen = usize::try_from(random.below(refundable.len() as u64)).unwrap_or(0);
            let (customer, merchant, paid) = refundable.swap_remove(chosen);
            let amount = 1 + random.below(paid);
            writeln!(out, "s-{number},{time},m{merchant},c{customer},{amount},GBP,refund")?;
        } else {
            let customer = 1 + random.below(parameters.customers);
            let point = random.below(total);
            let merchant = 1 + cumulative.partition_point(|bound| *bound <= point);
            let amount = 50 + random.below(9_950);
            refundable.push((customer, merchant as u64, amount));
            writeln!(out, "s-{number},{time},c{customer},m{merchant},{amount},GBP,payment")?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use tributary_client::{AssetEntry, AssetId};
    use tributary_import::rows::{self, Row, RowKind};
    use tributary_import::source::Form;

    fn sample(seed: u64) -> Vec<u8> {
        let mut out = Vec::new();
        write_csv(&SampleParameters { seed, ..SampleParameters::default() }, &mut out).unwrap();
        out
    }

    #[test]
    fn the_sample_is_a_valid_import_with_refunds_and_popular_merchants() {
        let gbp = AssetEntry { id: AssetId::new(1), code: "GBP".parse().unwrap(), scale: 2 };
        let rows = rows::read(&mut sample(1).as_slice(), &Form::default(), &[gbp]).unwrap();
        assert!(rows.bad.is_empty());
        assert_eq!(rows.rows.len(), 5_000);
        assert!(rows.rows.iter().filter(|row| row.kind == RowKind::Refund).count() > 50);
        let merchant = |row: &Row| rows.parties[row.merchant as usize].name;
        let of = |name: &str| rows.rows.iter().filter(|row| merchant(row).as_str() == name).count();
        assert!(of("m1") > 3 * of("m10"), "{} {}", of("m1"), of("m10"));
    }

    #[test]
    fn the_same_seed_gives_the_same_bytes() {
        assert_eq!(sample(7), sample(7));
        assert_ne!(sample(7), sample(8));
    }
}
