//! Opens accounts for a customer and a shop, issues money to the customer, and pays one order. Run
//! it again with the same order number and time: nothing is paid twice.
//!
//! ```text
//! tributary cluster up --dir /tmp/tributary
//! placed=$(date +%s%3N)
//! cargo run --release -p tributary-client --example pay -- /tmp/tributary/client.toml 1042 $placed
//! ```

use std::error::Error;
use std::path::Path;

use tributary_client::{Amount, Client, ClientConfig, FloatPolicy, Order, PaymentDraft};

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [file, number, placed] = arguments.as_slice() else {
        return Err("usage: pay CLIENT.TOML ORDER-NUMBER ORDER-TIME-MS".into());
    };
    let client = Client::connect(ClientConfig::load(Path::new(file))?).await?;
    let gbp = client.find_asset("GBP".parse()?).await?.ok_or("the cluster has no GBP")?.id;

    // To open an account again changes nothing.
    let (customer, shop) = ("example-customer".parse()?, "example-shop".parse()?);
    let admin = client.admin();
    admin.apply(admin.account_opening(&customer, gbp, None)).await?;
    admin.apply(admin.merchant_opening(&shop, gbp, FloatPolicy::default())).await?;
    let (customer, shop) =
        (client.resolve_user(&customer).await?, client.resolve_merchant(&shop).await?);

    // Money enters through the issuer account on the customer's own chain.
    let issuer = client.issuer_of(customer, gbp);
    let (order, price) = (Order::new(number, placed.parse()?, 1), Amount::new(1_530));
    client.send(PaymentDraft::for_order(&order, issuer, customer, price, gbp)).await?;
    let paid = client.send(PaymentDraft::for_order(&order, customer, shop, price, gbp)).await?;
    println!("order {number} is paid by {}: ship it", paid.id);

    client.wait_until_settled().await?;
    let merchant = client.settled_merchant(shop).await?.ok_or("the shop is gone")?;
    println!("the shop has {}", client.money(merchant.value.balance, gbp));
    Ok(())
}
