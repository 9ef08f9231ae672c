FROM python:3.15-slim
RUN pip install "confluent-kafka[avro]" "psycopg[binary]"
WORKDIR /app
COPY . .
CMD ["python", "shipping.py"]
