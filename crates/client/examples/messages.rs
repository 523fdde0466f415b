//! Measures messages between two institutions.
//!
//! `messages SENDER.toml ADDRESSEE.toml` prints the time of a round trip. With a number of seconds behind them, it
//! floods for so long instead: 64 messages are under way at once, and a refused one is repeated when it may be.

use std::error::Error;
use std::path::Path;
use std::time::{Duration, Instant};

use futures_util::future::try_join_all;
use tributary_client::messages::{MessageError, Topic};
use tributary_client::{Client, ClientConfig, InstitutionId};

const BODY: [u8; 256] = [b'a'; 256];
const ROUND_TRIPS: usize = 2_000;
/// It keeps the round trips below the default rate.
const PAUSE: Duration = Duration::from_millis(1);
const FLOODERS: usize = 64;

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [sender, addressee, seconds @ ..] = &arguments[..] else {
        return Err("usage: messages SENDER.toml ADDRESSEE.toml [SECONDS]".into());
    };
    let sender = Client::connect(ClientConfig::load(Path::new(sender))?).await?;
    let addressee = Client::connect(ClientConfig::load(Path::new(addressee))?).await?;
    let (to, topic) = (addressee.institution(), "measurement".parse()?);
    let mut subscription = addressee.messages().subscribe(&[topic]).await?;
    tokio::spawn(async move {
        loop {
            tokio::spawn(subscription.next().await.reply(BODY));
        }
    });
    if let Some(seconds) = seconds.first() {
        let end = Instant::now() + Duration::from_secs(seconds.parse()?);
        let counts = try_join_all((0..FLOODERS).map(|_| flood(&sender, to, topic, end))).await?;
        println!("{} replies in {seconds} s", counts.iter().sum::<u64>());
        return Ok(());
    }
    let mut times = Vec::new();
    for _ in 0..ROUND_TRIPS {
        tokio::time::sleep(PAUSE).await;
        let begin = Instant::now();
        sender.messages().send(sender.messages().draft(to, topic, BODY)).await?;
        times.push(begin.elapsed());
    }
    times.sort();
    println!("p50 {:.2?}, p99 {:.2?}", times[ROUND_TRIPS / 2], times[ROUND_TRIPS * 99 / 100]);
    Ok(())
}

/// Returns the number of replies.
async fn flood(
    sender: &Client,
    to: InstitutionId,
    topic: Topic,
    end: Instant,
) -> Result<u64, MessageError> {
    let mut replies = 0;
    while Instant::now() < end {
        match sender.messages().send(sender.messages().draft(to, topic, BODY)).await {
            Ok(_) => replies += 1,
            Err(MessageError::Overloaded { retry_after_ms }) => {
                tokio::time::sleep(Duration::from_millis(retry_after_ms)).await;
            }
            Err(error) => return Err(error),
        }
    }
    Ok(replies)
}
