// Copies orders to invoices at least once, with the default timeouts of KafkaJS.
const { setTimeout: sleep } = require('node:timers/promises')
const { Kafka, Partitioners, logLevel } = require('kafkajs')

const kafka = new Kafka({ brokers: process.env.KAFKA_BOOTSTRAP_SERVERS.split(','), logLevel: logLevel.NOTHING })
const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
const consumer = kafka.consumer({ groupId: 'billing' })

async function eachMessage({ message: { key, value } }) {
  await sleep(40)
  while (!(await producer.send({ topic: 'invoices', messages: [{ key, value }] }).catch(() => false))) await sleep(100)
}

async function main() {
  await producer.connect()
  await consumer.connect()
  await consumer.subscribe({ topic: 'orders', fromBeginning: true })
  await consumer.run({ eachMessage })
}

main()
